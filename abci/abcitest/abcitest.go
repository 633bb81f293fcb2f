// Package abcitest tests an ABCI application in the simulated clusters of package adversary. A test is one call:
//
//	func TestApp(t *testing.T) {
//		adversary.Check(t, abcitest.For(newApp, drawTx))
//	}
//
// The application runs in this process, behind the adapter that package abci uses. Validators take turns, and a turn
// fixes the height and the time before PrepareProposal is called. Correct validators propose transactions that have
// passed CheckTx and PrepareProposal. Byzantine validators skip both, repeat transactions and alter their bytes;
// reports call that an unprepared proposal. They also append such transactions to a prepared proposal. Time advances in
// steps of up to an hour. The test fails if:
//
//   - A method panics or returns an error, or a response is one that would stop a replica.
//   - Replicas differ in a verdict of ProcessProposal, an app hash, the code, data or gas of a result, the validators or
//     the consensus parameters.
//   - CheckTx, PrepareProposal or ProcessProposal changes any of those on the replica that calls it.
//   - ProcessProposal rejects what PrepareProposal has returned for that turn.
//   - Snapshots differ between replicas, or a replica behaves differently after it has restored one.
//
// Query is not tested, nor is a restart from the application's own database, because every instance starts empty.
package abcitest

import (
	"math"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// For sets the application under test and its workload. Pass the result to adversary.Check, Fuzz or Replay, in place of
// adversary.ForApp and adversary.Workload.
//
// begin returns a new, empty instance. It is called concurrently and thousands of times, so instances should keep their
// state in memory and must not share it. An instance that implements io.Closer is closed exactly once.
//
// tx draws a transaction, and should draw invalid ones too. It is called concurrently, and must make all random choices
// through src. A correct validator checks and prepares its transactions on an instance of its own, which has executed
// all earlier heights. PrepareProposal may be nondeterministic, but a seed then repeats its run only within one test.
func For[A abci.Application](begin func() A, tx func(src adversary.Source) []byte, opts ...Option) adversary.Option {
	c := &config{begin: func() abci.Application { return begin() }, genesis: func(*types.GenesisDoc) {}}
	for _, o := range opts {
		o(c)
	}
	w := &workload{tx: tx}
	return combine(
		adversary.ForGenesis(func(g message.Genesis) (*replica, error) { return newReplica(c, g) }),
		adversary.MemberWorkload(w.member),
		adversary.Workload(w.client),
	)
}

// combine makes one option of several. It is generic because the type that they configure is not exported.
func combine[O ~func(C), C any](opts ...O) O {
	return func(c C) {
		for _, o := range opts {
			o(c)
		}
	}
}

// Option configures [For].
type Option func(*config)

type config struct {
	begin    func() abci.Application
	genesis  func(*types.GenesisDoc)
	interval int64

	proposals proposals
}

// Genesis lets edit change the genesis of each instance, for example to set AppState. The genesis has CometBFT's
// default parameters and the validators of the simulated cluster, which must stay. edit is called concurrently, and
// must make the same change every time.
func Genesis(edit func(*types.GenesisDoc)) Option { return func(c *config) { c.genesis = edit } }

// SnapshotInterval says that the application makes a snapshot at every height that is a multiple of heights. Choose a
// small interval such as 3, because runs are short. Without this option, a replica that restarts executes all heights
// again.
func SnapshotInterval(heights int64) Option { return func(c *config) { c.interval = heights } }

// snapshotInterval returns the adapter's interval. With one that is never reached, its snapshots consist of all
// heights.
func (c *config) snapshotInterval() int64 {
	if c.interval == 0 {
		return math.MaxInt64
	}
	return c.interval
}
