package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var errUnconfirmed = errors.New("no running quorum confirms these members")

// saveConfirmed saves a cluster's history if a running quorum has reached its newest epoch. The history must have come
// from epochs.toml and from replicas, because the author of any other file could name a quorum of its own (ADR 131).
func saveConfirmed(ctx context.Context, c *client.Client, cluster *setup.Cluster) (path string, err error) {
	return cluster.SaveIf(func() error {
		answers, err := c.Readiness(ctx)
		if err != nil {
			return err
		}
		return confirmEpoch(cluster.Epochs.Members(), answers)
	})
}

func confirmEpoch(members *message.Members, answers []client.Readiness) error {
	power := uint64(0)
	for _, r := range answers {
		i := members.IndexOfKey(r.Member.Key)
		if i >= 0 && r.Answered && r.Epoch >= members.Epoch() {
			power += members.At(i).Power
		}
	}
	if power < members.Quorums().Quorum() {
		return fmt.Errorf("%w of epoch %d; run 'twothirds member list --save' when more of them answer", errUnconfirmed, members.Epoch())
	}
	return nil
}

// save updates epochs.toml.
func (a *admin) save(ctx context.Context) (path string, err error) {
	if a.fromPlan {
		return a.cluster.SaveIf(func() error {
			return fmt.Errorf("%w, because only the plan leads to them; run 'twothirds member list --save --via ADDRESS'", errUnconfirmed)
		})
	}
	return saveConfirmed(ctx, a.client, a.cluster)
}

// learnFromPlan extends the history to the epoch in which a plan begins. It asks the known members first.
func (o *memberOptions) learnFromPlan(cmd *cobra.Command, cluster *setup.Cluster, p *setup.Plan) error {
	if p.From.Epoch() > cluster.Epochs.Epoch() {
		_ = o.connected(cmd, cluster, func(*admin) error { return nil }) // they may all have left
	}
	o.fromPlan = p.From.Epoch() > cluster.Epochs.Epoch()
	if err := cluster.Learn(p.From.Certs()); err != nil {
		return fmt.Errorf("the plan contradicts the cluster's changes of members: %w", err)
	}
	return nil
}

// catchUpEpochs updates the epochs.toml beside a genesis if it lacks an epoch that a command has seen. It asks the members
// of that file anew, so that nothing in a backup can enter it.
func catchUpEpochs(cmd *cobra.Command, o memberOptions, seen message.Epoch) error {
	cluster, err := setup.ReadCluster(o.genesis)
	if err != nil || cluster.Epochs.Epoch() >= seen {
		return err
	}
	var saving error
	err = o.connected(cmd, cluster, func(a *admin) error {
		_, saving = a.save(cmd.Context())
		return saving
	})
	if err == nil || errors.Is(saving, message.ErrCert) {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Could not update epochs.toml: %v\n", err)
	return nil
}

// errAbsent says that no quorum can vote now, although one may return.
var errAbsent = errors.New("a change of members needs a running quorum")

// checkVotes returns an error if the members that answer and can vote are no quorum. It advises a restore without a
// condition only if more than f members say that they have lost their own votes.
func checkVotes(members *message.Members, answers []client.Readiness) error {
	var lost, silent []message.ReplicaID
	var voting, unknown uint64
	for _, r := range answers {
		switch {
		case r.Member.Power == 0:
		case r.Learner:
			lost = append(lost, r.Member.ID)
		case r.Answered:
			voting += r.Member.Power
		default:
			silent = append(silent, r.Member.ID)
			unknown += r.Member.Power
		}
	}
	switch quorum := members.Quorums().Quorum(); {
	case voting >= quorum:
		return nil
	case voting+unknown < quorum:
		return fmt.Errorf("%s can never vote again: %s", plan.Names(lost), remedy.RestoreAdvice)
	}
	return fmt.Errorf("%w, and there is no answer from %s; start each that still has its log. If that yields no quorum because logs are lost, %s",
		errAbsent, plan.Names(silent), remedy.RestoreAdvice)
}

// checkVotes refuses a change that can never take effect, and warns if it cannot now.
func (a *admin) checkVotes(ctx context.Context) error {
	members := a.client.Members()
	answers, err := a.client.Readiness(ctx)
	if err != nil || a.client.Members().Epoch() != members.Epoch() { // a quorum has just voted
		return err
	}
	err = checkVotes(members, answers)
	if errors.Is(err, errAbsent) {
		fmt.Fprintf(a.out, "Warning: %v.\n", err)
		return nil
	}
	return err
}
