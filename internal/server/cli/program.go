package cli

import (
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Program describes a program that runs a replica.
type Program struct {
	Of      string                                // what the help calls the application
	Open    func(dir string) (pbft.Config, error) // as for twothirds.Main
	Builtin bool                                  // the application is known to need no directory, and gets ""
	Version string                                // the program's own; "" means the one that the go command has recorded

	Hooks   []Hook
	Prepare []func(*setup.Node) error               // called once, before the first Open and before --check
	Started []func(*pbft.Replica, pbft.Application) // called after each start
}

// Hook extends the command that runs a replica, and declares its flags. The function that it returns is called once
// node.toml has been read, and its error is a usage error. A hook may be called for several commands, of which at most
// one runs, so it must have no other effect.
type Hook func(cmd *cobra.Command) func(*setup.Node) error

// Subcommands has further subcommands for twothirds.Main. A package that the root package must not import adds its own
// in an init function. own has the program's flags.
var Subcommands []func(p *Program, own *flag.FlagSet) *cobra.Command

// Command returns the whole command line of a program that calls twothirds.Main. Without a subcommand it runs the
// replica. It also accepts the program's own flags, and panics as package flag does if one of their names is taken.
func (p *Program) Command(name string, own *flag.FlagSet) *cobra.Command {
	root, node := p.replicaCommand(name, "net/replica0/node.toml"), p.NodeCommand()
	root.SilenceUsage, root.SilenceErrors, root.CompletionOptions.DisableDefaultCmd = true, true, true
	own.VisitAll(func(f *flag.Flag) {
		if root.Flag(f.Name) != nil || f.Name == "help" || f.Name == "h" {
			panic(fmt.Sprintf("twothirds.Main has a flag -%s already; rename the program's own", f.Name))
		}
	})
	for _, cmd := range []*cobra.Command{root, node} {
		cmd.Flags().AddGoFlagSet(own)
		cmd.PersistentPreRunE = CheckPaths("config", "dev", "app-dir")
	}
	for _, cmd := range []*cobra.Command{LogCommand(), KeyCommand()} {
		cmd.PersistentPreRunE = CheckPaths("genesis", "out")
		root.AddCommand(cmd)
	}
	for _, command := range Subcommands {
		root.AddCommand(command(p, own))
	}
	root.AddCommand(node)
	p.addVersion(root)
	return root
}

// DoubleDashes returns args with a second dash before each of cmd's flags that has only one, as package flag allows.
func DoubleDashes(cmd *cobra.Command, args []string) []string {
	cmd.InitDefaultHelpFlag()
	args = slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		bare := strings.TrimLeft(args[i], "-")
		name, _, hasValue := strings.Cut(bare, "=")
		f := cmd.Flag(name)
		if bare == args[i] || f == nil {
			continue
		}
		args[i] = "--" + bare
		if !hasValue && f.NoOptDefVal == "" {
			i++ // the value may look like a flag
		}
	}
	return args
}
