package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Deployment says which program the replicas of Measure run, and where. By default they run on loopback.
type Deployment struct {
	// Program is an executable that runs a replica, or the directory of its main package. Byzantine faults and
	// most costs need a directory, or an executable that was built with the tag twothirds_adversary. If only Args is
	// set, the replicas run the current program.
	Program string
	// Args replaces the command line of twothirds.Main, "node --config {config}". In it, {config} is a replica's
	// node.toml, {dir} its directory and {id} its id.
	Args []string
	// InitialData is given to the application in the genesis; see message.Genesis.
	InitialData string
	// Setup, if set, creates the state that the load needs. Its operations are not part of the result. If the
	// application has several versions, Measure first submits empty operations until the newest has begun.
	Setup func(context.Context, *client.Client) error

	Namespaces bool   // each replica has a network namespace; requires Linux and root
	Congestion string // the TCP congestion control in those namespaces, such as "bbr"; default: the machine's

	Hosts []string // ssh destinations, each [USER@]HOST or [USER@]HOST=ADDRESS
	SSH   []string // the ssh command and its options; default: ssh
	Agent string   // a twothirds command of this version for the hosts' platform; Hosts requires it
}

// Measure starts replicas of a program, applies a load, checks the replicas and removes them. load.Operation must be
// set unless the program runs Application. The replicas are processes with TLS and logs in files, so cfg.Class and
// cfg.Command do not apply. All clients are in one region, by default that of replica 0.
//
// If the deployment cannot produce load.Fault, Measure applies no load, and the error wraps ErrConfig or
// benchmarks.ErrLoad. It may return both a result and an error, as benchmarks.Run does. After a failure it keeps the
// replicas' data, and the error says where.
func Measure(ctx context.Context, cfg Config, on Deployment, load benchmarks.Load) (*benchmarks.Result, error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	d, err := newDeployed(cfg, on, load.Operation != nil, stop)
	if err != nil {
		return nil, err
	}
	r, err := benchmarks.Run(running, d, load)
	if why := d.stopped(); r == nil && why != nil {
		err = why
	}
	failed := err != nil && ctx.Err() == nil && !errors.Is(err, benchmarks.ErrLoad) && !errors.Is(err, ErrConfig)
	if d.keep = d.hosts != nil && (failed || r != nil && r.Unsafe+r.Behind != ""); d.keep {
		err = errors.Join(err, fmt.Errorf("the replicas' data and output remain in %s", strings.Join(d.hosts.Dirs(), ", ")))
	}
	return r, errors.Join(err, d.Close())
}

// Application returns the built-in application, with a state of this many bytes (Config.State).
func Application(state int64) pbft.Application {
	if state <= 0 {
		return new(application)
	}
	return newPages(new(application), state)
}
