package twothirds

import (
	"flag"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Main is the whole main function of a replica. It parses the command line, runs the replica until SIGINT or SIGTERM,
// and exits the process. With the rules of a state.Config, as in the package's overview, it is
//
//	func main() { twothirds.Main(state.Opener(rules)) }
//
// An application with its own storage opens that itself:
//
//	func main() {
//		twothirds.Main(func(dir string) (pbft.Config, error) {
//			app, err := openDatabase(dir)
//			return pbft.Config{Application: app}, err
//		})
//	}
//
// The program has the flags, logging, reloading on SIGHUP and exit statuses of `twothirds node`, and the subcommands
// node, log, key and version, so the files in deploy/ work for it. Package state adds the subcommand state. With --dev
// it runs a single replica and needs no files. Main also parses the flags that the program has declared with package
// flag, so do not call flag.Parse.
//
// open returns a new Application that keeps all its state in memory or in dir. That directory is the log's path with
// ".app" appended, unless --app-dir names another. Main calls open before each start, and restarts the replica as [Run]
// does. If open succeeds and the Application is an io.Closer, Main closes it once its replica has stopped or has failed
// to start. After pbft.ErrApplication another call may still be running, and Main waits at most 10 seconds for Close.
// The other fields of the Config are as for [Start], but Log, Bootstrap and Learn must be empty.
//
// Main never empties dir. Unless the Application is a pbft.Durable, the replica executes old blocks again at each
// start, so open must discard what it finds there.
//
// If the Application is a pbft.Snapshotter but no pbft.SnapshotVerifier, and Scratch is nil, Main also calls open with
// temporary directories while the replica runs, to test that snapshots restore. An application that keeps state
// elsewhere, such as in a database server, must set Scratch. Work that is needed only once, such as connecting to a
// signer, belongs in [OnConfig].
//
// With --check, a program that imports package state gets one call of open with a temporary directory, to validate its
// Config together with node.toml and to try the initial data. Its subcommand state history also calls open with one.
//
// The subcommand version prints the version of twothirds, and then that of the program; see [WithVersion]. The flag
// --version does the same, unless the program declares a flag of that name.
func Main(open func(dir string) (pbft.Config, error), options ...Option) {
	name := filepath.Base(os.Args[0])
	program := cli.Program{Of: name, Open: open, Hooks: hooks}
	for _, o := range options {
		if o.apply != nil {
			o.apply(&program)
		}
	}
	root := program.Command(name, flag.CommandLine)
	cli.Main(root, cli.DoubleDashes(root, os.Args[1:]))
}

// hooks extend the command line of Main. Only files with a build tag add to them.
var hooks []cli.Hook

// Option extends [Main]. Options of the same kind take effect in order, and the zero Option does nothing.
type Option struct{ apply func(*cli.Program) }

// OnConfig makes [Main] call f once, after it has read the flags and node.toml and before it opens the application.
// With --check it calls f too. If f returns an error, the program prints it and fails. The subcommand state history
// calls f with a Node that describes only the cluster, and continues after an error.
func OnConfig(f func(*Node) error) Option {
	return Option{func(p *cli.Program) {
		p.Prepare = append(p.Prepare, func(n *setup.Node) error { return f(describe(n)) })
	}}
}

// OnStart makes [Main] call f with each replica that it has started, and with that replica's application. Main waits
// for f, so start a goroutine for work that takes long. Main closes the application as soon as the replica has stopped,
// so its Close must wait for any goroutine that still uses it.
func OnStart(f func(*pbft.Replica, pbft.Application)) Option {
	return Option{func(p *cli.Program) { p.Started = append(p.Started, f) }}
}

// WithVersion sets the version that [Main] prints for the program. The default is the version and the commit that the
// go command has recorded for the main module. It has no effect on the replica.
func WithVersion(version string) Option {
	return Option{func(p *cli.Program) { p.Version = version }}
}
