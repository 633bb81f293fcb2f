package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func (o *memberOptions) applyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply PLAN [COPY]...", Short: "Apply a signed plan to the cluster",
		Long: `Submit the steps of a signed plan in order, and update the epochs.toml beside genesis.toml. The signatures in
each COPY of the plan are added to PLAN first.

Before each step, the command waits until the ready members are a quorum both before and after it, and until
each member that gains power is ready. The replicas check that too. If the cluster now
survives the failure of any one member, the command refuses a plan after which it would not.
It is safe to interrupt the command. Run it again to continue.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cluster, p, err := o.readPlan(args)
			if err == nil && o.force && p.Bound() && !p.Forced() {
				err = cli.Usage(fmt.Errorf("--force: the voters have not signed %s as forced, so the replicas accept each step only while the members "+
					"are ready; make the plan again with --force, and have it signed", args[0]))
			}
			if err == nil {
				err = cli.Usage(o.learnFromPlan(cmd, cluster, p))
			}
			if err == nil && len(args) > 1 {
				err = failed(cmd.Context(), p.Write(args[0]))
			}
			if err != nil {
				return err
			}
			return o.connected(cmd, cluster, func(a *admin) error {
				if err := a.checkVotes(cmd.Context()); err != nil {
					return err
				}
				return a.apply(cmd.Context(), p, args[0])
			})
		},
	}
	o.applyFlags(cmd, "apply a plan that was made with --force even if members are not ready or fault tolerance is lost")
	return cmd
}

func (o *memberOptions) applyFlags(cmd *cobra.Command, force string) {
	o.connectFlags(cmd, memberTimeout)
	cmd.Flags().BoolVar(&o.force, "force", false, force+"; this can stop the cluster permanently")
	cli.Number(cmd, &o.wait, "wait", 5*time.Minute, 0, 365*24*time.Hour, "how long to wait for the members to be ready for a step")
}

// apply submits the steps of a plan that have not taken effect yet.
func (a *admin) apply(ctx context.Context, p *setup.Plan, file string) error {
	done, err := p.Done(a.cluster.Epochs)
	if err == nil {
		err = a.checkSteps(p, done, file)
	}
	if err != nil {
		return err
	}
	for i, s := range p.Steps {
		if i < done {
			fmt.Fprintf(a.out, "Step %d of %d is done already.\n", i+1, len(p.Steps))
			continue
		}
		fmt.Fprintf(a.out, "Applying step %d of %d.\n", i+1, len(p.Steps))
		switch err := a.submit(ctx, s); {
		case err != nil && ctx.Err() != nil:
			return &cli.ExitError{Code: cli.ExitInterrupted, Text: fmt.Sprintf("interrupted in step %d, which may still take effect; run '%s' to continue", i+1, a.applyLine(file))}
		case errors.Is(err, client.ErrSuperseded), errors.Is(err, message.ErrChange):
			return fmt.Errorf("step %d: %w", i+1, err)
		case err != nil:
			return &cli.ExitError{Code: cli.ExitFailed, Text: fmt.Sprintf("step %d: %v\nRun '%s' to continue.", i+1, err, a.applyLine(file))}
		}
		fmt.Fprintf(a.out, "  epoch %d has begun\n", s.After.Epoch())
		if i == 0 { // it lists the new members, whom a run after an interruption may need
			_, _ = a.save(ctx) // finish reports a failure
		}
	}
	return a.finish(ctx, p)
}

// applyLine returns the command that applies a plan with the present options.
func (o *memberOptions) applyLine(file string) string {
	line := "twothirds member apply " + o.planArgs(file)
	if o.clientKey != "" {
		line += " --client-key " + quote.Shell(o.clientKey)
	} else if o.restrictsClients() {
		line += " --client-key CLIENT_KEY_FILE"
	}
	if o.force {
		line += " --force"
	}
	return line
}

// restrictsClients reports whether a node.toml beside the genesis lists its clients.
func (o *memberOptions) restrictsClients() bool {
	var f setup.NodeFile
	_, err := setup.ReadSettings(filepath.Join(filepath.Dir(o.genesis), "node.toml"), &f)
	return err == nil && (f.ClientKeys != nil || f.ClientKeysDir != "")
}

// planArgs returns the arguments that name a plan and the genesis.
func (o *memberOptions) planArgs(file string) string {
	if o.genesis == "genesis.toml" {
		return quote.Shell(file)
	}
	return quote.Shell(file) + " --genesis " + quote.Shell(o.genesis)
}

// checkSteps refuses a plan that could be applied only in part.
func (a *admin) checkSteps(p *setup.Plan, done int, file string) error {
	if err := weakens(p, done); err != nil && !a.force {
		return fmt.Errorf("%w; %s", err, forceAdvice)
	}
	for i := done; i < len(p.Steps); i++ {
		if s := p.Steps[i]; s.Missing() > 0 {
			return fmt.Errorf("too few signatures for step %d: %s; run 'twothirds member sign %s --key VOTER_KEY_FILE'", i+1, s.Signers(), a.planArgs(file))
		}
	}
	return nil
}

func (a *admin) finish(ctx context.Context, p *setup.Plan) error {
	members := a.cluster.Epochs.Members()
	fmt.Fprintf(a.out, "Done. Members in epoch %d: %s.\n", members.Epoch(), cli.Tolerance(members))
	for _, m := range p.From.Members().List() {
		if members.Index(m.ID) < 0 {
			fmt.Fprintf(a.out, "Destroy all copies of the key of replica %d.\n", m.ID)
		}
	}
	remindOfLists(a.out, p)
	switch path, err := a.save(ctx); {
	case errors.Is(err, message.ErrCert):
		return err
	case err != nil:
		fmt.Fprintf(a.out, "Could not save %s: %v\n", path, err)
	default:
		fmt.Fprintf(a.out, "Saved %s. Running replicas and gateways save their own. Copy it to other clients and verifiers.\n", path)
	}
	return nil
}

// retryPause is the delay before the members are asked again whether they are ready.
const retryPause = 100 * time.Millisecond

// submit submits a step once the cluster is ready for it, and waits until its epoch has begun (spec G14).
func (a *admin) submit(ctx context.Context, s plan.Step) error {
	end, told := time.Now().Add(a.wait), ""
	limited, cancel := context.WithDeadline(ctx, end.Add(min(a.timeout, time.Hour)))
	defer cancel()
	for {
		err := a.client.Reconfigure(limited, s.Change, a.force)
		if err == nil {
			return a.refresh(ctx)
		}
		why := "members: " + strings.TrimPrefix(err.Error(), client.ErrNotReady.Error()+": ")
		switch {
		case !errors.Is(err, client.ErrNotReady):
			return err
		case !time.Now().Before(end):
			return fmt.Errorf("refused after %v, because the cluster is not ready and could stop; still waiting for %s", a.wait, why)
		case why != told:
			told = why
			fmt.Fprintf(a.out, "  waiting for %s\n", why)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(retryPause):
		}
	}
}
