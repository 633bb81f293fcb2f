package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Version returns the version of twothirds, followed by its commit if that is known.
func Version() string { return version.Get().String() }

// VersionCommand returns the subcommand version.
func VersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "twothirds %v, protocol %d\n", Version(), message.Version)
		},
	}
}
