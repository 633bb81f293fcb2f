package main

import (
	"cmp"
	"fmt"
	"runtime/debug"

	"github.com/cometbft/cometbft/version"
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "twothirds-abci %s, protocol %d, ABCI %s\n", buildVersion(), message.Version, version.ABCIVersion)
		},
	}
}

// buildVersion returns the version of the main module, followed by its commit if that is known.
func buildVersion() string {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return "(devel)"
	}
	text := cmp.Or(build.Main.Version, "(devel)")
	for _, s := range build.Settings {
		if s.Key == "vcs.revision" {
			text += " " + s.Value
		}
	}
	return text
}
