package chain_test

import (
	"io"
	"iter"
	"testing"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft"
)

// peer delivers the heights of a journal.
type peer struct {
	pbft.Querier
	journal *journal.Journal
}

func (p peer) Fetch(first, last int64, _ []byte) iter.Seq2[*journal.Height, error] {
	return func(yield func(*journal.Height, error) bool) {
		for height := first; height <= last; height++ {
			h, err := p.journal.Height(height)
			if err != nil {
				yield(nil, chain.ErrNoPeer)
				return
			}
			q := h.Request
			if !yield(&journal.Height{Request: &abci.RequestFinalizeBlock{Hash: q.Hash, Time: q.Time, ProposerAddress: q.ProposerAddress, Txs: q.Txs}}, nil) {
				return
			}
		}
	}
}

// lagging returns a machine at height 1, and one whose snapshot has the heights 6 and 7. Height 2 changes a power.
func lagging(t *testing.T, first string) (r, source *rig) {
	r, source = newRig(t), newRig(t)
	for _, app := range []*hashApp{r.app, source.app} {
		app.amend = func(res *abci.ResponseFinalizeBlock) {
			if app.height == 1 {
				res.ValidatorUpdates = []abci.ValidatorUpdate{power(1, 7)}
			}
		}
	}
	source.open().heights("a", "b", "c", "d", "e", "f", "g")
	r.cfg.Peers = peer{journal: source.cfg.Journal}
	return r.open().heights(first).open(), source
}

func TestExtensionResumesAfterEachHeight(t *testing.T) {
	r, source := lagging(t, "a")
	snapshot := source.snapshot()
	for height := int64(2); height < 7; height++ {
		stopped := make(chan struct{})
		r.cfg.Stopped, r.app.onCommit = stopped, func() { close(stopped) }
		require.Panics(t, func() { _ = r.open().restore(snapshot) }, "it aborts, so that the engine keeps the snapshot")
		_, err := r.Applied()
		require.ErrorIs(t, err, chain.ErrInterrupted)
		want, err := source.cfg.Journal.Height(height)
		require.NoError(t, err)
		require.Equal(t, want.Request, r.app.finalized)
	}
	r.cfg.Stopped, r.app.onCommit, r.app.height = nil, nil, 3 // the application has lost its last commits

	require.NoError(t, r.open().restore(snapshot))
	require.Equal(t, snapshot, r.snapshot())
	require.EqualValues(t, 7, r.app.height)
	require.True(t, r.View().Ready)
	first, _ := r.cfg.Journal.Range()
	require.EqualValues(t, 1, first)
}

func TestFailedDiskIsNotBlamedOnTheSnapshot(t *testing.T) {
	r, source := lagging(t, "a")
	r.store.Blocks.FailSync(io.ErrShortWrite)
	require.Panics(t, func() { _ = r.restore(source.snapshot()) })
	_, err := r.Applied()
	require.ErrorIs(t, err, io.ErrShortWrite)
}

func TestExtensionIsRefused(t *testing.T) {
	for _, c := range []struct {
		first  string
		fault  func(*rig)
		height int64
		want   string
	}{
		{"x", func(*rig) {}, 1, "height 1 is not on the chain.*set aside its data and the journal"},
		{"a", func(r *rig) { r.cfg.Peers = peer{journal: r.cfg.Journal} }, 1, "is at height 1, and no peer.*set aside its data, and start"},
		{"a", func(r *rig) { r.app.amend = func(res *abci.ResponseFinalizeBlock) { res.AppHash[0]++ } }, 5, "height 6: .*not deterministic"},
		{"a", func(r *rig) { r.app.amend = func(res *abci.ResponseFinalizeBlock) { res.TxResults[0].Code = 1 } }, 6, "height 7: .*not deterministic"},
	} {
		r, source := lagging(t, c.first)
		c.fault(r)
		for range 2 {
			err := r.refusesSnapshot(source.snapshot())
			says(t, err, c.want)
			require.ErrorIs(t, err, pbft.ErrDiscardState)
			require.Equal(t, c.height, r.app.height)
		}
	}
}

func TestExtensionAcrossTheSwitchToTurns(t *testing.T) {
	r, source := lagging(t, "a")
	source.version, r.version = 1, 1
	source.begin().use("h", "i", "j", "k", "l", "m")
	require.NoError(t, r.restore(source.snapshot()))
	require.EqualValues(t, 13, r.Confirmed().Height)
	r.seq = source.seq
	require.NoError(t, r.follow(source.use("n")))
	require.Equal(t, source.Digest(), r.Digest())
}

// The snapshot has the empty heights 3 to 5, whose events only an application that executes them can tell.
func TestTransferredHeightsSayWhetherTheyHaveEvents(t *testing.T) {
	after := func(heights int) *rig {
		r := newRig(t).open()
		for range heights {
			r.block(proposal(0))
		}
		return r
	}
	source, extended, withoutJournal := after(5), after(1), newRig(t)
	extended.cfg.Peers, withoutJournal.app = peer{journal: source.cfg.Journal}, after(4).app
	for r, firstWithEvents := range map[*rig]int64{extended: 1, newRig(t): 4, withoutJournal: 5} {
		require.NoError(t, r.open().restore(source.snapshot()))
		for height, last := r.open().cfg.Journal.Range(); height <= last; height++ {
			h, err := r.cfg.Journal.Height(height)
			require.NoError(t, err)
			require.Equal(t, height >= firstWithEvents, h.HasResults(), "height %d", height)
		}
	}
}
