package chain_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
)

func newTurns(t *testing.T) *rig {
	r := newRig(t)
	r.turns = true
	return r
}

// confirm has some voters report this machine's state. Voter 0 claims a turn.
func (r *rig) confirm(voters ...int) {
	var ops []pbft.Op
	for _, i := range voters {
		report := r.View().Report
		report.Claims = i == 0
		ops = append(ops, pbft.Op{Client: keys[i], Data: report.Encode()})
	}
	r.block(ops...)
}

// begin gives voter 0 the first turn.
func (r *rig) begin() *rig {
	r.agree(time.Minute)
	r.confirm(0, 1, 2)
	return r
}

// parts returns a proposal for the current turn, in small operations.
func (r *rig) parts(by int, txs ...string) (ops []pbft.Op) {
	for _, part := range turns.Split(turns.Label{Turn: r.View().Turns.Turn}, proposal(by, txs...).Data, 24) {
		ops = append(ops, pbft.Op{Client: keys[by], Data: part})
	}
	return ops
}

func (r *rig) use(txs ...string) *rig {
	for _, tx := range txs {
		r.block(r.parts(0, tx)...)
		r.confirm(0, 1, 2)
	}
	return r
}

// follow executes the blocks of another machine, until it fails.
func (r *rig) follow(other *rig) (err error) {
	for int(r.seq) < len(other.log) && err == nil {
		_, err = r.try(other.log[r.seq]...)
	}
	return err
}

func TestTurnFixesHeightAndTime(t *testing.T) {
	r := newTurns(t).open()
	r.agree(-time.Second)
	r.confirm(0, 1, 2)
	r.block(r.parts(0, "early")...)
	r.agree(time.Minute)
	r.block(append(r.parts(1, "eager"), proposal(0, "by the old rules"))...)
	require.Nil(t, r.app.processed)
	_, _, err := r.Prepare(keys[1], nil)
	require.ErrorIs(t, err, chain.ErrNotReady)

	for i, want := range []time.Duration{0, time.Hour, 2 * time.Hour} {
		_, _, err := r.Prepare(keys[0], nil)
		require.NoError(t, err)
		r.agree(time.Duration(i+1) * time.Hour)
		r.use("tx")
		require.Equal(t, []any{int64(i + 1), genesisTime.Add(want)}, []any{r.app.prepared.Height, r.app.prepared.Time})
		require.Equal(t, []any{int64(i + 1), genesisTime.Add(want)}, []any{r.app.finalized.Height, r.app.finalized.Time})
	}
}

func TestOnlyAQuorumConfirms(t *testing.T) {
	r := newTurns(t).open().begin()
	r.block(r.parts(0, "a")...)
	r.confirm(0, 1, 4)
	require.Equal(t, []int64{1, 0}, []int64{r.View().Height, r.Confirmed().Height})
	r.checkpoint()
	require.NoError(t, r.open().CatchUp())
	require.False(t, r.Confirmed().Ready)
	r.confirm(3)
	require.True(t, r.Confirmed().Ready)
	require.EqualValues(t, 1, r.Confirmed().Height)
}

func otherResult(res *abci.ResponseFinalizeBlock) { res.TxResults[0].Code = 1 }

func TestDivergedReplicaStopsAtOnce(t *testing.T) {
	right := newTurns(t).open().begin().use("a", "b")
	for _, c := range []struct {
		says   string
		differ func(*rig)
	}{
		{"before the first height", func(r *rig) { r.doc.AppState = []byte(`{"a": 2}`) }},
		{"before the first height", func(r *rig) { r.app.init.AppHash = []byte("other") }},
		{"lacks the key twothirds_turns", func(r *rig) { r.turns = false }},
		{"at height 1", func(r *rig) { r.app.amend = otherResult }},
		{"at height 1", func(r *rig) {
			r.app.amend = func(res *abci.ResponseFinalizeBlock) { res.ValidatorUpdates = []abci.ValidatorUpdate{power(1, 5)} }
		}},
	} {
		r := newTurns(t)
		c.differ(r)
		says(t, r.open().follow(right), c.says+".*set aside the application's data and the journal.*keep the log directory as it is.*use their value.*also on those that still run.*again = 1")
		require.Zero(t, r.Confirmed().Height)
	}
}

// Neither one voter, nor a stranger, nor the reports of an earlier generation stop a chain that takes no turns.
func TestStrayReportsAreIgnored(t *testing.T) {
	other := newTurns(t).open().begin()
	r, report := newRig(t).open(), other.View().Report.Encode()
	for _, i := range []int{0, 0, 4} {
		r.block(pbft.Op{Client: keys[i], Data: report})
	}
	r = newRig(t)
	r.cfg.Again = 1
	require.NoError(t, r.open().follow(other))
}

func TestCorrectedApplicationGetsAllProposals(t *testing.T) {
	r := newTurns(t)
	r.cfg.Again, r.app.amend = 1, otherResult
	require.NoError(t, r.open().follow(newTurns(t).open().begin().use("a", "reject", "b")))
	require.Zero(t, r.Confirmed().Height)
	r.confirm(0, 1, 2)
	require.EqualValues(t, 2, r.Confirmed().Height)
}

func TestVersionSwitchesToTurns(t *testing.T) {
	r := newRig(t)
	_, newest := r.open().heights("a").Versions()
	require.EqualValues(t, 1, newest)
	require.False(t, r.View().TakesTurns)
	r.version = 1
	r.block(proposal(0, "late"))
	r.begin().use("b").checkpoint()
	require.EqualValues(t, 2, r.Confirmed().Height)
	require.True(t, r.open().View().TakesTurns)
}

// A chain whose operations cannot hold a report would halt after the switch.
func TestShortOperationsPreventTheSwitch(t *testing.T) {
	for opBytes, want := range map[int]uint32{turns.ReportBytes - 1: 0, turns.ReportBytes: 1} {
		r := newRig(t)
		r.cfg.Cluster.OpBytes = opBytes
		_, newest := r.open().Versions()
		require.Equal(t, want, newest)
	}
}

// The snapshot is made between the parts of a proposal.
func TestFormatOfTurnsIsStable(t *testing.T) {
	r := newTurns(t).open().begin().use("a")
	parts := r.parts(0, "in parts")
	r.block(parts[1:]...)
	golden(t, "turns.txt", fmt.Appendf(nil, "report %x\npart %x\ndigest %x\n", r.View().Report.Encode(), parts[0].Data, [32]byte(r.Digest())))
	restored := newTurns(t).open()
	require.NoError(t, restored.restore(r.snapshot()))
	restored.seq = r.seq
	r.block(parts[0])
	require.NoError(t, restored.follow(r))
	require.Equal(t, txsOf("in parts"), restored.app.finalized.Txs)
	require.Equal(t, r.Digest(), restored.Digest())
}

func TestGenesisIsComparedByMeaning(t *testing.T) {
	const file = "\uFEFF" + `{"genesis_time": "2026-01-01T00:00:00Z", "chain_id": "c", "app_state": {"a":"x","b":9007199254740992}}`
	hash := func(from, to string) [32]byte {
		g, err := chain.ParseGenesis(chain.SelectTurns([]byte(strings.Replace(file, from, to, 1))))
		require.NoError(t, err)
		return g.Hash
	}
	require.Equal(t, hash("", ""), hash(`"a":"x","b":9007199254740992`, "\r\n"+`"b": 9007199254740992, "a": "\u0078"`))
	require.NotEqual(t, hash("", ""), hash("992}", "993}"))
	require.NotEqual(t, hash("", ""), hash("{", `{"twothirds_turns": false,`))
	_, err := chain.ParseGenesis([]byte(strings.Replace(file, "{", `{"twothirds_turns": "yes",`, 1)))
	says(t, err, "true or false")
}
