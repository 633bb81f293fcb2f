// Command twothirds-abci runs applications that were written for CometBFT on a cluster of twothirds replicas. The guide
// is docs/abci.md.
package main

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// ownTerms rewrites the engine's advice, which names fields of pbft.Config and the command twothirds.
var ownTerms = strings.NewReplacer(
	" with Bootstrap", " with --bootstrap", " without Bootstrap", " without --bootstrap", " use Bootstrap", " use --bootstrap",
	" with Learn", " with --learn", " without Learn", " without --learn",
	"'twothirds testnet", "'twothirds-abci testnet", "'twothirds node", "'twothirds-abci node",
)

func usage(err error) error {
	return &cli.ExitError{Code: cli.ExitUsage, Text: ownTerms.Replace(err.Error())}
}

// failed returns nil if err is nil.
func failed(err error) error {
	if err == nil {
		return nil
	}
	code := cli.ExitFailed
	if cli.Transient(err) || errors.Is(err, appconn.ErrLost) { // an application stops at each upgrade
		code = cli.ExitTransient
	}
	return &cli.ExitError{Code: code, Text: ownTerms.Replace(err.Error())}
}

func main() { cli.Main(rootCommand(), os.Args[1:]) }

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "twothirds-abci",
		Short: "Run a CometBFT application on a twothirds cluster",
		Long: `Run an application that was written for CometBFT (ABCI 2.0) on a twothirds cluster.

Vote extensions, IBC, light clients and slashing cannot work. docs/abci.md has the differences.
Use the command twothirds for status, members, logs and backups.`,
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: cli.CheckPaths("config", "dev", "dir", "genesis", "out", "validator-key"),
	}
	version := versionCommand()
	cli.VersionFlag(root, version)
	root.AddCommand(demoCommand(), testnetCommand(), nodeCommand(), gatewayCommand(), keyCommand(), version)
	return root
}
