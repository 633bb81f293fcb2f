package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// If every piece is needed and one relay is slow, the primary falls back to whole blocks (spec P2).
func TestSlowRelayCostsNoMoreThanDispersalGains(t *testing.T) {
	longtest.Slow(t)
	w := saturated(t, Config{}, 10*time.Second, 20*time.Second)
	w.replicas[2].out.perSecond /= 10
	w.after(time.Second, w.replicas[3].die)

	_, share := measured(t, w)

	require.Greater(t, share, 0.75/3)
}

// Only trials are dispersed if the processors are the limit (spec P2).
func TestBusyProcessorsGetWholeBlocks(t *testing.T) {
	longtest.Slow(t)
	costs := DefaultCosts("tls")
	costs.Hash *= 500
	load := benchmarks.Load{Clients: 12, Outstanding: 4, Payload: 4096, Warm: 3 * time.Second, For: 10 * time.Second}
	w, err := newWorld(Config{Costs: &costs}, &load)
	require.NoError(t, err)
	sent := map[message.Kind]int{}
	w.after(load.Warm, func() {
		w.replicas[0].tamper = func(_ *replica, p *packet) *packet {
			sent[p.msg.Kind()]++
			return p
		}
	})

	measured(t, w)

	require.Positive(t, sent[message.KindPiece], "the load is no light one")
	require.Less(t, sent[message.KindPiece], sent[message.KindBody]/8)
}

// A backlog that would fit into one block is divided, so that both hops of its pieces are busy (spec B4).
func TestShortBacklogFillsTheLinks(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 1, Outstanding: 48, Payload: 4096, Warm: 2 * time.Second, For: time.Second}
	w, err := newWorld(Config{Bandwidth: 100 * megabit, Signed: true}, &load)
	require.NoError(t, err)

	_, share := measured(t, w)

	require.Greater(t, share, 0.5)
}

// A faulty backup helps only with whole blocks, so that they seem faster. A quorum does not need it (spec B7).
func TestFaultyBackupCannotStopDispersal(t *testing.T) {
	longtest.Slow(t)
	w := saturated(t, Config{}, 3*time.Second, 10*time.Second)
	dispersing := false
	w.replicas[0].tamper = func(_ *replica, p *packet) *packet {
		if kind := p.msg.Kind(); kind == message.KindPiece || kind == message.KindBody {
			dispersing = kind == message.KindPiece
		}
		return p
	}
	w.replicas[3].tamper = func(_ *replica, p *packet) *packet {
		if dispersing {
			return nil
		}
		return p
	}
	w.after(w.load.Warm+w.load.For, func() { w.replicas[3].tamper = nil })

	r, share := measured(t, w)

	require.Zero(t, r.Views)
	require.Greater(t, share, 0.55)
}

// Dispersal goes on after the backups' incoming links have been congested (spec P2).
func TestDispersalOutlastsCongestion(t *testing.T) {
	longtest.Slow(t)
	for _, length := range []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second} {
		w := saturated(t, Config{}, length+6*time.Second, 3*time.Second)
		for _, r := range w.replicas[1:] {
			w.after(3*time.Second, func() { r.in.perSecond /= 5 })
			w.after(3*time.Second+length, func() { r.in.perSecond *= 5 })
		}

		_, share := measured(t, w)

		require.Greater(t, share, 0.5, length)
	}
}
