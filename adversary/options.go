package adversary

import (
	"fmt"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/linear"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Option configures [Check] and the other functions of this package.
type Option func(*config)

type config struct {
	world  sim.Options
	with   []sim.Option
	worlds uint64
	limit  time.Duration
	shrink time.Duration
	sizes  []int
	onPass []func(summary string)

	app        opener                   // nil: the simulator's default application
	inDir      bool                     // app keeps its state in the directory
	work       func(Source) []byte      // nil: the simulator's default workload
	memberWork func(Source, int) []byte // nil: members submit no operations
	queryWork  func(Source) []byte      // nil: operations serve as queries
	own        bool                     // a scenario can only be replayed with the test's code

	initialData string
	level3      bool // see Level3
	bothLevels  bool // Upgrade also needs clusters below message.FoundingLevel

	watcher *watcher // nil until watch is called
	dirs    sync.Map // that ForDir's function has been given
}

// opener returns an instance of the application under test.
type opener func(g message.Genesis, dir string) (pbft.Application, error)

// must returns an instance for a simulated replica. The simulator reports the panic if there is none.
func (open opener) must(w *sim.World, dir string) pbft.Application {
	g := w.Scenario().Genesis()
	g.InitialData = w.InitialData()
	app, err := open(g, dir)
	if err != nil {
		panic(err)
	}
	return app
}

func newConfig(opts []Option) *config {
	c := &config{shrink: 30 * time.Second}
	for _, o := range opts {
		o(c)
	}
	if c.worlds == 0 {
		c.worlds = 200
		if c.inDir {
			c.worlds = 20
		}
	}
	if len(c.sizes) == 0 {
		c.sizes = []int{4}
	}
	return c
}

// ForApp sets the application under test. begin returns a new instance in its initial state. It is called concurrently,
// for each replica and again for each restart. Instances must not share state, and each must start empty, even if it
// uses files; see [ForDir] for those. An application that implements [pbft.Snapshotter] is also restarted from its
// snapshots.
//
// If the application implements [io.Closer], every instance is closed exactly once, also after a panic or a failure.
// The error of Close is ignored.
func ForApp[A pbft.Application](begin func() A) Option {
	return ForGenesis(func(message.Genesis) (A, error) { return begin(), nil })
}

// ForGenesis is like [ForApp] for an application that needs the cluster's genesis, such as one that uses agreed.Time.
// begin may keep the genesis. An error from begin fails the test.
func ForGenesis[A pbft.Application](begin func(message.Genesis) (A, error)) Option {
	create := opener(func(g message.Genesis, _ string) (pbft.Application, error) {
		app, err := begin(g)
		if err != nil {
			return nil, fmt.Errorf("create the application for %d members: %w", len(g.Members), err)
		}
		return app, nil
	})
	return func(c *config) {
		c.app, c.inDir, c.own = create, false, true
		c.with = append(c.with, func(w *sim.World) {
			sim.WithApp(func(int) pbft.Application { return create.must(w, "") })(w)
		})
	}
}

// ForDir is like [ForApp] for an application that keeps its state in a directory, such as a [pbft.Durable] on an
// embedded database. open returns the application with the state that dir has, or in its initial state if dir is empty.
// The directories are temporary. open is called concurrently, and must keep all its files in dir. Implement [io.Closer]
// if the database must be closed before it is opened again.
//
// [Check] closes and reopens the application, restores snapshots over its state, and kills child processes during
// Execute and Restore. After each reopening, the state, Applied and Meta must equal those of an instance that has
// executed the same blocks without interruption.
//
// A child process is the test binary, which runs TestMain and the same test again up to the call of Check. That code
// must therefore set up the same application each time, and must not need a resource that only one process can have. A
// killed process cleans nothing up. Check removes its temporary files, but does not stop programs that it has started.
func ForDir[A pbft.Application](open func(dir string) (A, error)) Option {
	return ForGenesisDir(func(_ message.Genesis, dir string) (A, error) { return open(dir) })
}

// ForGenesisDir is like [ForDir] for an application that needs the cluster's genesis, as with [ForGenesis]. A directory
// is always opened with the same genesis.
func ForGenesisDir[A pbft.Application](open func(g message.Genesis, dir string) (A, error)) Option {
	return func(c *config) {
		create := opener(func(g message.Genesis, dir string) (pbft.Application, error) {
			c.dirs.Store(dir, nil)
			app, err := open(g, dir)
			if err != nil {
				return nil, fmt.Errorf("open the application: %w", err)
			}
			return app, nil
		})
		c.app, c.inDir, c.own = create, true, true
		c.with = append(c.with, func(w *sim.World) {
			sim.WithDir(func(_ int, dir string) pbft.Application { return create.must(w, dir) })(w)
		})
	}
}

// Workload sets the function that draws the clients' operations. f is called concurrently and must make all random
// choices through src, so that a seed always gives the same operations. By default, each operation is a distinct
// sequence of bytes.
func Workload(f func(src Source) []byte) Option {
	return func(c *config) { c.work, c.own, c.with = f, true, append(c.with, sim.WithWorkload(f)) }
}

// OpBytes sets the size of the largest operation in the simulated clusters, as op_bytes does in a genesis. The default
// is 64 KiB, and the limit is a little less than 2 MiB. A longer operation of the [Workload] fails the test.
func OpBytes(n int) Option {
	return func(c *config) { c.own, c.with = true, append(c.with, sim.WithOpBytes(n)) }
}

// MemberWorkload makes the members of the genesis submit operations under their own keys, in addition to the clients.
// Use it for operations that an application accepts only from members, such as agreed.Reading. member is the sender's
// index in the genesis. f may return nil to submit nothing, and otherwise follows the rules of [Workload].
//
// Members do not retry, so some of their operations are lost. They submit none in the few scenarios that limit the
// number of sessions.
func MemberWorkload(f func(src Source, member int) []byte) Option {
	return func(c *config) { c.memberWork, c.own, c.with = f, true, append(c.with, sim.WithMemberWorkload(f)) }
}

// Holds adds invariants. begin must return new ones for each simulation run, because runs are concurrent.
func Holds(begin func() []Invariant) Option {
	return func(c *config) {
		c.own, c.with = true, append(c.with, func(w *sim.World) { sim.WithInvariant(begin()...)(w) })
	}
}

// Linearizable checks that the clients' history is linearizable with respect to a model of the application (invariant
// I14). The model may also get the operations of attackers, and one on which it panics counts as having no effect.
//
// A history that needs more than [linear.StepsMost] steps for one key is undecided, and its run passes. The summary of
// a search counts those histories, and [Run], [Replay] and [Fuzz] log each one. The Result.Marks of such a run have the
// key "history undecided".
func Linearizable(m linear.Model) Option { return linearizableWithin(m, linear.StepsMost) }

// Liars sets the behaviours of the Byzantine replicas, in place of those of package liar. [Check] logs in how many runs
// each has changed, added, delayed or withheld a message. A behaviour that has never done so is logged as not tested.
func Liars(list ...Behaviour) Option {
	return func(c *config) {
		c.own, c.with = true, append(c.with, withObserved(list))
		for i := range list {
			c.world.Behaviours = append(c.world.Behaviours, list[i].Name)
		}
	}
}

// Replicas sets the numbers of members in the genesis. The simulation runs are divided evenly among them. The default
// is 4.
func Replicas(n ...int) Option { return func(c *config) { c.sizes = n } }

// Decisions sets the minimum number of blocks that a simulation run decides. The default is 20.
func Decisions(n int) Option { return func(c *config) { c.world.Decisions = n } }

// Worlds sets the number of simulation runs of [Check]. The default is 200, or 20 with [ForDir]. With -short, Check
// runs a tenth of them.
func Worlds(n int) Option { return func(c *config) { c.worlds = uint64(max(n, 1)) } }

// For makes [Check] run simulations for d for each cluster size, instead of a fixed number of them.
func For(d time.Duration) Option { return func(c *config) { c.limit = d } }

// ShrinkFor limits the time for shrinking a failure. The default is 30 s. A run that has begun is completed, and
// confirming the result takes a few more runs.
func ShrinkFor(d time.Duration) Option { return func(c *config) { c.shrink = d } }

// OnPass has [Search] call f for each cluster size whose runs have all passed. The summary says what they have reached,
// in the words that [Check] logs.
func OnPass(f func(summary string)) Option {
	return func(c *config) { c.onPass = append(c.onPass, f) }
}
