package state

import (
	"context"
	"flag"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/history"
)

func init() { cli.Subcommands = append(cli.Subcommands, command) }

const pathHelp = `

A state is named by one of these paths, and is only read:
  - a stopped replica's node.toml, or the directory with that file, unless the replica runs with --app-dir;
  - a stopped replica's state directory, such as log.app, a copy of it, or a directory such as log.app/reset-1;
  - a snapshot file from log/files, under its original name. Its replica may be running.

The command locks a directory, so run it as the replica's user. Its memory does not grow with the state.`

// The exit statuses of diff(1).
const exitDifferent, exitTrouble = 1, 2

func command(program *cli.Program, own *flag.FlagSet) *cobra.Command {
	root := &cobra.Command{
		Use: "state", Short: "Verify, compare and reset states, and print their history",
		Args: cobra.NoArgs, RunE: cli.ShowHelp, PersistentPreRunE: cli.CheckPaths(),
	}
	root.AddCommand(&cobra.Command{
		Use: "verify DIR|FILE", Short: "Check a state against its digest", Args: cobra.ExactArgs(1),
		Long: "Hash all keys and events of a state, and compare the result with its stored digest.\n" +
			"That finds damage but not divergence, because a wrongly computed state matches its own digest.\n" +
			"The exit status is 1 if the state is damaged or cannot be read." + pathHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			return exit(cmd, cli.ExitFailed, verify(cmd.Context(), cmd.OutOrStdout(), args[0]))
		},
	})
	compare := &cobra.Command{
		Use: "diff DIR|FILE DIR|FILE", Short: "List the keys and events in which two states differ", Args: cobra.ExactArgs(2),
		Long: "List the keys and events in which two states differ. Lines of the first begin with -, and of the second with +.\n" +
			"The exit status is 0 if nothing differs, 1 if something does, and 2 if a state is damaged or cannot be read." + pathHelp,
	}
	full := compare.Flags().Bool("full", false, "print whole values, and not only the place where they begin to differ")
	compare.RunE = func(cmd *cobra.Command, args []string) error {
		count, err := diff(cmd.Context(), cmd.OutOrStdout(), args[0], args[1], *full)
		if err == nil && count > 0 {
			return &cli.ExitError{Code: exitDifferent}
		}
		return exit(cmd, exitTrouble, err)
	}
	root.AddCommand(compare, resetCommand(program, own), history.Command(program, own))
	return root
}

// exit gives an error its exit status.
func exit(cmd *cobra.Command, code int, err error) error {
	switch {
	case err == nil:
		return nil
	case cmd.Context().Err() != nil:
		return &cli.ExitError{Code: cli.ExitInterrupted}
	}
	return &cli.ExitError{Code: code, Text: err.Error()}
}

func verify(ctx context.Context, w io.Writer, path string) error {
	s, err := openSource(path)
	if err != nil {
		return err
	}
	defer s.Close()
	count := map[string]uint64{}
	for key := range s.entries(ctx) {
		count[key[:1]]++
	}
	if s.err != nil {
		return s.err
	}
	_, err = fmt.Fprintf(w, "%v\nThe digest matches the contents (keys: %d, events: %d).\n"+
		"Not checked: whether other replicas have this state, the results that are stored for a restart, and the log.\n",
		s, count[userPrefix], count[eventPrefix])
	return err
}
