package cli

import (
	"cmp"
	"fmt"
	"strings"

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
			fmt.Fprintf(cmd.OutOrStdout(), "twothirds %v, protocol %d, %s\n", Version(), message.Version, version.Go())
		},
	}
}

// VersionFlag adds the flag --version to a root command that has only subcommands. It prints what the subcommand version
// prints.
func VersionFlag(root, version *cobra.Command) {
	var text strings.Builder
	version.SetOut(&text)
	version.Run(version, nil)
	version.SetOut(nil)
	root.Version = text.String()
	root.SetVersionTemplate("{{.Version}}")
	root.Flags().Bool("version", false, "print the version and exit") // cobra's own flag would also take -v
}

// addVersion adds the subcommand version, which prints the program's version below the library's. It also adds the flag
// --version, unless the program has its own.
func (p *Program) addVersion(root *cobra.Command) {
	sub := VersionCommand()
	printLibrary := sub.Run
	sub.Short = "Print the versions of twothirds and of this program"
	sub.Run = func(cmd *cobra.Command, args []string) {
		printLibrary(cmd, args)
		fmt.Fprintln(cmd.OutOrStdout(), root.Name(), cmp.Or(p.Version, version.Program().String()))
	}
	root.AddCommand(sub)
	if root.Flag("version") != nil {
		return
	}
	wanted := root.Flags().Bool("version", false, "print the versions of twothirds and of this program, and exit")
	runReplica := root.RunE
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if !*wanted {
			return runReplica(cmd, args)
		}
		sub.Run(cmd, args)
		return nil
	}
}
