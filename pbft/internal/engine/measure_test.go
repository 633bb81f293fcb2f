package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The status repeats the ends of views after every output, and each of them must count once.
func TestMeterCountsEachViewOnce(t *testing.T) {
	m := meter{Replica: new(measure.Replica)}
	silent, absent := core.Left{View: 0, Cause: core.CauseSilent}, core.Left{View: 1, Cause: core.CauseAbsent}
	for _, s := range []Status{
		{},
		{Core: core.Status{Target: 1}, Left: []core.Left{silent}},
		{Core: core.Status{Target: 2}, Left: []core.Left{silent, absent}},
		{Core: core.Status{View: 2, Target: 2}, Left: []core.Left{silent, absent}},
		{Core: core.Status{View: 7, Target: 7}, Left: []core.Left{{Cause: core.CauseUnseen}}},
		{Core: core.Status{Epoch: 1}},
		{Core: core.Status{Epoch: 1, Target: 1}, Left: []core.Left{silent}},
	} {
		m.onStatus(&s)
		m.onStatus(&s)
	}
	assert.Equal(t, uint64(2), m.ViewChanges[core.CauseSilent].Load())
	assert.Equal(t, uint64(1), m.ViewChanges[core.CauseAbsent].Load())
	assert.Equal(t, uint64(1), m.ViewChanges[core.CauseUnseen].Load())
}

// A restart counts only the view that the new process leaves itself.
func TestMeterAfterARestart(t *testing.T) {
	resumed := []core.Left{{Cause: core.CauseResumed}}
	for name, c := range map[string]struct {
		target   message.View
		left     []core.Left
		resigned uint64
	}{
		"backup":           {5, resumed, 0},
		"in a view change": {6, resumed, 0},
		"primary":          {6, []core.Left{{View: 5, Cause: core.CauseRestart}}, 1},
	} {
		m, s := meter{Replica: new(measure.Replica)}, Status{Core: core.Status{Epoch: 2, View: 5, Target: c.target}, Left: c.left}
		m.onStart(&s)
		m.onStatus(&s)
		s.Core.View = c.target
		m.onStatus(&s)
		assert.Equal(t, c.resigned, m.ViewChanges[core.CauseRestart].Load(), name)
		assert.Zero(t, m.ViewChanges[core.CauseUnseen].Load(), name)
	}
}

// A peer that has not reported since a restart or a change of members must not seem to lag by the whole history.
func TestMeterKnowsLagOnlyFromReports(t *testing.T) {
	reports := []core.PeerReport{{}, {RoundTrip: clock.Millisecond}, {Decided: 990}}
	for epoch, want := range [][]message.Seq{{1000, 10}, {10}} {
		m := meter{Replica: new(measure.Replica), epoch: message.Epoch(epoch)}
		m.onPeers(reports, 1000)
		var lags []message.Seq
		for _, p := range *m.Peers.Load() {
			if p.LagKnown {
				lags = append(lags, p.Lag)
			}
		}
		assert.Equal(t, want, lags, "epoch %d", epoch)
	}
}

// Two requests arrive at 1 s, are in a block at 3 s, and are decided at 7 s.
func TestMeterTimesStages(t *testing.T) {
	m, at := meter{Replica: new(measure.Replica)}, func(s int64) clock.Instant { return clock.At(s * int64(clock.Second)) }
	var block message.Block
	block.Header.Seq, block.Payload = 1, &message.Payload{Requests: []message.Request{{Number: 1}, {Number: 2}}}

	m.onRequests(at(1), block.Payload.Requests[1:])
	m.onRequests(at(2), block.Payload.Requests[:1]) // is not timed, because the first one still waits
	m.onOutput(at(3), &core.Output{Persist: []core.Record{{Kind: core.RecordBlock, Block: &block}}})
	m.onOutput(at(7), &core.Output{Execute: []core.Decided{{Block: block, Point: message.Point{Seq: 1}}}, Busy: make([]message.Request, 3)})

	count, sum, _ := m.Propose.Read()
	assert.Equal(t, []float64{1, 2}, []float64{float64(count), sum})
	count, sum, _ = m.Agree.Read()
	assert.Equal(t, []float64{2, 8}, []float64{float64(count), sum})
	waited, _ := m.Blocks.Elapsed(1, at(8))
	assert.Equal(t, clock.Second, waited)
	assert.Equal(t, uint64(3), m.Rejections[measure.RejectedBusy].Load())
}

// A new epoch's core may report the same evidence again.
func TestMeterKeepsEvidenceOnce(t *testing.T) {
	m := meter{Replica: new(measure.Replica)}
	fork, base := &message.Evidence{Culprit: 2, Kind: message.EvidencePrepareFork}, &message.Evidence{Culprit: 2, Kind: message.EvidenceBase}
	m.onEvidence([]*message.Evidence{fork, base, fork})
	assert.Equal(t, []measure.Offence{{Culprit: 2, Kind: fork.Kind}, {Culprit: 2, Kind: base.Kind}}, *m.Evidence.Load())
}

// Time, waits and operations count for the member that has led, and not for its successor.
func TestMeterChargesThePrimary(t *testing.T) {
	m, began := meter{Replica: new(measure.Replica)}, clock.At(1)
	block := message.Block{Header: message.Header{View: 5}, Payload: &message.Payload{Requests: []message.Request{{Type: message.RequestOperation}}}}
	members, err := message.NewMembers(0, []message.Member{{ID: 0, Key: message.PublicKey{1}, Power: 1}, {ID: 1, Key: message.PublicKey{2}, Power: 1}})
	require.NoError(t, err)

	m.onTurn(began, members, &core.Status{Target: 5, Primary: 1})
	m.onTurn(began.Add(3*clock.Second), members, &core.Status{Target: 6, Primary: 0, Waited: clock.Second})
	m.onDecided(members, []core.Decided{{Block: block}})

	assert.EqualValues(t, 3*clock.Second, m.Under(1).Led.Load())
	assert.EqualValues(t, clock.Second, m.Under(1).LongestWait.Load())
	assert.EqualValues(t, 1, m.Under(1).Operations.Load())
	assert.Equal(t, new(measure.Primary), m.Under(0))
}

func TestShortTermsAreCountedForPrimaryAndComplainant(t *testing.T) {
	m := meter{Replica: new(measure.Replica)}
	left := []core.Left{
		{View: 0, Primary: 0, Cause: core.CauseComplaint, Complainant: core.Complainant{Member: true, Replica: 2}},
		{View: 1, Primary: 1, Cause: core.CauseComplaint},
		{View: 2, Primary: 2, Cause: core.CauseTerm},
	}

	for range 2 {
		m.onStatus(&Status{Core: core.Status{View: 3, Target: 3}, Left: left})
	}

	assert.EqualValues(t, 1, m.Under(0).ShortTerms.Load())
	assert.EqualValues(t, 1, m.Under(1).ShortTerms.Load())
	assert.Zero(t, m.Under(2).ShortTerms.Load())
	assert.EqualValues(t, 1, m.Under(2).Complaints.Load())
	assert.EqualValues(t, 1, m.ClientComplaints.Load())
}
