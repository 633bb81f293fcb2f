package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// follower makes the engine's voters follow the application's validators. A change of members needs the signatures of a
// quorum (spec G1). Each voter derives the same change from the replicated state and orders its signature, and any
// replica that has seen a quorum of them submits the change.
//
// The signatures are not replicated state. A restart loses them, so voters repeat theirs until the epoch ends.
type follower struct {
	key         crypto.Signer
	log         *slog.Logger
	replica     replica
	reconfigure func(context.Context, *message.Change) error

	mu         sync.Mutex
	signatures map[message.PublicKey][]byte // the last one of each voter
	differ     error

	attempt attempt
}

// replica is what the follower needs of a pbft.Replica.
type replica interface {
	Door() *message.Door
	Status() pbft.Status
	Submit(ctx context.Context, op []byte) ([]byte, error)
}

// attempt is this replica's work on one change of members.
type attempt struct {
	of               message.Digest // the change
	signAt, submitAt time.Time      // when each is due again
	err              error          // of the last submission
}

const (
	followEvery = 250 * time.Millisecond
	repeatAfter = 5 * time.Second
	// changeTimeout bounds one attempt to order a signature or a change.
	changeTimeout = 30 * time.Second
)

func (f *follower) collect(voter message.PublicKey, sig []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.signatures == nil {
		f.signatures = make(map[message.PublicKey][]byte)
	}
	f.signatures[voter] = sig
}

// difference returns how the voters differ from the validators, or nil.
func (f *follower) difference() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.differ
}

// run follows the validators until ctx ends. It does nothing while the replica is behind, so that it never signs for
// validators that have been replaced.
func (f *follower) run(ctx context.Context, view func() *chain.View, behind func() error) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if behind() != nil {
			continue
		}
		differ := f.step(ctx, view())
		if ctx.Err() == nil {
			f.note(differ)
		}
	}
}

func (f *follower) note(differ error) {
	f.mu.Lock()
	before := f.differ
	f.differ = differ
	f.mu.Unlock()
	switch {
	case fmt.Sprint(before) == fmt.Sprint(differ):
	case errors.Is(differ, errPending) || errors.Is(differ, errSmall): // these need no operator
		f.log.Info("the voters differ from the application's validators", "reason", differ)
	case differ != nil:
		f.log.Warn("the voters differ from the application's validators", "reason", differ)
	default:
		f.log.Info("the voters are the application's validators")
	}
}

var (
	errSmall   = errors.New("only the powers differ; the voters follow once 1% of the total power has moved, and at most once a minute")
	errPending = errors.New("a change of members is in progress")
)

// step does what is due, and returns how the voters differ from the validators.
func (f *follower) step(ctx context.Context, view *chain.View) error {
	door := f.replica.Door()
	members := door.Members()
	if view.Voters.Are(members.List()) {
		if view.Current.Are(members.List()) {
			return nil
		}
		return errSmall
	}
	next, err := follow(members, view.Voters)
	if err != nil {
		return err
	}
	unsigned := changeTo(members, next, f.replica.Status().Level.Current)
	if digest := unsigned.Digest(door.Cluster()); f.attempt.of != digest {
		f.attempt = attempt{of: digest}
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := f.sign(ctx, door.Cluster(), members, unsigned); err != nil {
		return fmt.Errorf("this replica cannot order its signature for the change of members: %w", err)
	}
	change := f.gather(door.Cluster(), members, unsigned)
	var signed uint64
	for _, v := range change.Votes {
		signed += members.At(members.Index(v.Signer)).Power
	}
	if quorum := members.Quorums().Quorum(); signed < quorum {
		return fmt.Errorf("%w: voters with power %d have signed it, and it needs %d", errPending, signed, quorum)
	}
	if _, err := door.Change(change); err != nil {
		return fmt.Errorf("the members cannot be changed: %w", err)
	}
	return f.submit(ctx, change)
}

// submit submits a complete change, unless it has done so recently.
func (f *follower) submit(ctx context.Context, change *message.Change) error {
	a := &f.attempt
	if !time.Now().Before(a.submitAt) {
		if a.err == nil {
			f.note(errPending)
		}
		a.err = f.reconfigure(ctx, change)
		a.submitAt = time.Now().Add(repeatAfter)
	}
	if a.err != nil {
		return fmt.Errorf("the change of members has not taken effect: %w", a.err)
	}
	return errPending
}

// follow returns the next members, which have the powers of the validators. If a validator is not a member, nothing
// changes: the others would hold a larger share of the power than the application has given them.
func follow(members *message.Members, validators *chain.Validators) (*message.Members, error) {
	var missing []string
	for _, v := range validators.List() {
		if members.IndexOfKey(v.Key) < 0 {
			missing = append(missing, crypto.FormatPublic(v.Key))
		}
	}
	if missing != nil {
		return nil, fmt.Errorf("the validators %s are not members; add them as observers with 'twothirds member add'", strings.Join(missing, ", "))
	}
	list := members.List()
	for i := range list {
		list[i].Power = uint64(validators.Power(list[i].Key))
	}
	next, err := message.NewMembers(members.Epoch()+1, list)
	if err != nil {
		return nil, fmt.Errorf("the validators' powers cannot be those of members: %w; have the application keep their sum at or below %d", err, uint64(quorum.PowerMax))
	}
	return next, nil
}

// changeTo returns the change that the voters sign. Every member sees their signatures, so a faulty one could submit it
// before a new validator runs and then fall silent, which would leave no quorum to remove it. Where the feature level
// allows, the change is therefore a plan of one step, which needs the new voters' confirmations (spec G14).
func changeTo(members, next *message.Members, level uint32) message.Change {
	change := message.Change{From: members.Digest(), To: next.List()}
	if level >= message.PlanLevel {
		change.Step.Plan = next.Digest()
	}
	return change
}

// sign orders this replica's signature, if it is a voter and has not done so recently.
func (f *follower) sign(ctx context.Context, cluster message.Digest, members *message.Members, change message.Change) error {
	i := members.IndexOfKey(f.key.Public())
	if i < 0 || members.At(i).Power == 0 || time.Now().Before(f.attempt.signAt) {
		return nil
	}
	if err := change.Sign(cluster, members.At(i).ID, f.key); err != nil {
		return err
	}
	if _, err := f.replica.Submit(ctx, chain.Signature(change.Votes[0].Sig)); err != nil {
		return err
	}
	f.attempt.signAt = time.Now().Add(repeatAfter)
	return nil
}

// gather returns the change with the valid signatures that this replica has seen.
func (f *follower) gather(cluster message.Digest, members *message.Members, change message.Change) *message.Change {
	f.mu.Lock()
	maps.DeleteFunc(f.signatures, func(key message.PublicKey, _ []byte) bool { return members.IndexOfKey(key) < 0 })
	signatures := maps.Clone(f.signatures)
	f.mu.Unlock()
	for _, m := range members.List() { // sorted by id, as votes must be
		one := change
		one.Votes = []message.CertVote{{Signer: m.ID, Sig: signatures[m.Key]}}
		if m.Power > 0 && one.SignedBy(cluster, m, crypto.Ed25519{}) {
			change.Votes = append(change.Votes, one.Votes...)
		}
	}
	return &change
}
