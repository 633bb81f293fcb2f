package main

import (
	"fmt"
	"runtime"

	"github.com/cometbft/cometbft/version"
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "twothirds-abci %s, protocol %d, ABCI %s, %s\n", cli.Version(), message.Version, version.ABCIVersion, runtime.Version())
		},
	}
}
