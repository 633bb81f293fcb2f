package state

import (
	"flag"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/reset"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

const resetHelp = `Set a stopped replica's database and snapshot files aside, so that its next start rebuilds the state.
Use it when the replica's error says so. It deletes nothing and keeps the log, so the replica keeps its vote.
Once the rules have had a new version, the newest certified snapshot stays too, unless you pass --force.

The command refuses to set the last copy of the state aside. If what remains cannot rebuild the state, f+1 running
peers must each have a certified snapshot or all blocks. Only what this program's versions of the rules can execute
counts, so use the program that will run the replica. To learn those versions, the command opens the application in a
temporary directory, and warns if that fails. If the command is interrupted, repeat it.

The database's last block must also be the cluster's block of that number. If neither the log nor the peers still have
that block, the command refuses only in a restored cluster. The snapshot that stays must be intact, of the current
recovery generation, and must not have failed to restore.

Even --force refuses a running replica, and a directory with another replica's log, key or node.toml. A state does not
record its owner, so check --app-dir, and read the list of moved files before you delete them.

See docs/recovery.md#reset-a-replicas-state.`

func resetCommand(program *cli.Program, own *flag.FlagSet) *cobra.Command {
	o := reset.Options{OldestVersion: program.OldestVersion}
	cmd := &cobra.Command{
		Use: "reset NODE.TOML", Short: "Set a diverged or damaged state aside", Long: resetHelp,
		Args: cobra.ExactArgs(1), PersistentPreRunE: cli.CheckPaths("app-dir"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Timeout <= 0 {
				return fmt.Errorf("--timeout %v must be positive", o.Timeout)
			}
			n, err := setup.ReadNode(args[0])
			if err != nil {
				return cli.Usage(err)
			}
			if err := cli.RefuseReleasedData(n); err != nil {
				return exit(cmd, cli.ExitFailed, err)
			}
			return exit(cmd, cli.ExitFailed, reset.Run(cmd.Context(), cmd.OutOrStdout(), n, o))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.AppDir, "app-dir", "", "the replica's --app-dir, if it runs with one")
	f.BoolVar(&o.KeepSnapshots, "keep-snapshots", false, "set only the database aside, which is enough if it is damaged")
	f.BoolVar(&o.Force, "force", false, "do not check that the state can be rebuilt")
	f.DurationVar(&o.Timeout, "timeout", 10*time.Second, "how long to wait for the peers")
	f.AddGoFlagSet(own)
	return cmd
}
