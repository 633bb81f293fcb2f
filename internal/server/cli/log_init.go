package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

func logInitCommand() *cobra.Command {
	var learn bool
	cmd := &cobra.Command{
		Use:   "init NODE.TOML",
		Short: "Create the log of a replica that has never run",
		Long: `Create the log of a replica that has never run, without starting the replica.

The replica then starts without --bootstrap, so its service definition can be the same at every start. Run this
command by hand, once for each key. Never run it automatically: a replica that has lost its disk would get an
empty log, and could contradict its earlier votes.

After you have corrected a wrong genesis, run it again. It takes over a log of another genesis only if that log
has no block and no vote, and is not a learner's.

For a replica that has lost its log, pass --learn. It then serves clients but never votes again.

If the replica is to be added to a running cluster, the command waits until 'twothirds member' has added its key.`,
		Example: "  twothirds log init /etc/twothirds/node.toml",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := setup.ReadNode(args[0])
			if err != nil {
				return Usage(err)
			}
			switch err := n.InitLog(cmd.Context(), learn, n.Settings.Logging().Logger()); {
			case errors.Is(err, pbft.ErrRemoved):
				return removed(n)
			case errors.Is(err, context.Canceled):
				return &ExitError{Code: ExitInterrupted}
			case err != nil:
				return NotStarted(err, false)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "created the log of replica %d in %s\n", n.Settings.Self, n.Settings.Log)
			return nil
		},
	}
	cmd.Flags().BoolVar(&learn, "learn", false, "create the log of a learner, for a replica that has lost its log")
	return cmd
}

func logWaitCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "wait NODE.TOML",
		Short: "Wait until a replica has a log",
		Long: `Wait until a replica has a log. This command never creates one.

As a Kubernetes init container, it holds a pod whose volume is empty until an operator runs 'twothirds log init'
in it. See docs/deployment.md.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := setup.ReadNode(args[0])
			if err != nil {
				return Usage(err)
			}
			return awaitLog(cmd.Context(), n)
		},
	}
}

// awaitLog returns one tick after it has seen a new log. The end of a container kills the processes in it, so 'log
// init' needs that time to report its success.
func awaitLog(ctx context.Context, n *setup.Node) error {
	has, err := n.HasLog()
	if has || err != nil {
		return err
	}
	n.Settings.Logging().Logger().Warn("waiting for a log", "log", n.Settings.Log, "advice",
		"if this key has never run, run 'twothirds log init "+quote.Shell(n.File)+"'; if the log is lost, do not: "+setup.ReplaceAdvice)
	look := time.NewTicker(time.Second)
	defer look.Stop()
	for ; err == nil; has, err = n.HasLog() {
		select {
		case <-ctx.Done():
			return &ExitError{Code: ExitInterrupted}
		case <-look.C:
		}
		if has {
			return nil
		}
	}
	return err
}
