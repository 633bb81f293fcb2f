package core_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/memsize"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// unlimited lists the fields of a footprint for which Within has no limit, and why.
var unlimited = map[string]string{
	"Blocks": "those of the chain, loose and stray ones have theirs; of the rest V5 bounds the bytes",
	"Bytes":  "V5's limit is on some of them, and kept before a block is accepted",
}

// Spec D1: every other field of a footprint has a limit, and exceeding it is an error.
func TestFootprintHasLimits(t *testing.T) {
	cfg := core.Config{Interval: 4}
	require.NoError(t, new(core.Footprint).Within(cfg, 4))
	for field := range reflect.TypeFor[core.Footprint]().Fields() {
		var f core.Footprint
		reflect.ValueOf(&f).Elem().FieldByIndex(field.Index).SetInt(1 << 40)
		err := f.Within(cfg, 4)
		if unlimited[field.Name] == "" {
			require.ErrorIs(t, err, core.ErrFootprint, field.Name)
		} else {
			require.NoError(t, err, field.Name)
		}
	}
	require.Equal(t, wire.FrameMax, core.FrameBytes)
}

// Spec D1: the primary sends many headers and never signs them. A backup reaches the limit and does not exceed it.
func TestFootprintUnderAFlood(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=0", "crash 0")
	h, most := s.hosts[1], 0
	for i := range 400 {
		m := s.forgeChain("root", 0, 1, i)[0]
		v, err := s.door.Verify(0, m)
		require.NoError(t, err)
		h.core.Step(h.now, v)
		f := h.core.Footprint()
		require.NoError(t, f.Within(s.cfg, 4))
		most = max(most, f.Loose)
	}
	require.Equal(t, 16, most)
}

// Spec D1: the bytes of unsigned blocks are bounded too, long before their number is.
func TestFootprintUnderAFloodOfBytes(t *testing.T) {
	s := play(t, "new n=4 bytes=200 byz=0", "crash 0")
	for i := range 20 {
		m := s.forgeChain("root", 0, 1, i)[0]
		s.receive(0, 1, m)
		require.LessOrEqual(t, s.hosts[1].core.Footprint().LooseBytes, 2*200+memsize.Message(m))
	}
}

// Spec D1: a signed block is stray only if it is neither on the local chain nor in the log.
func TestFootprintOfStrayBlocks(t *testing.T) {
	r := newLone(t, 4, 3)
	logged, other := r.block(0, r.root(), "logged"), r.block(0, r.root(), "other")
	header := r.block(0, logged, "header")
	r.receiveProposal(logged)
	r.receive(0, &message.PrePrepare{Parent: logged.Chain, Header: header.body.Header})
	r.receive(0, prepareFor(0, 0, header))
	require.Zero(t, r.core.Footprint().Stray)

	r.receiveBodies(other)
	r.receive(0, r.commitCert(0, other, 0, 1, 2))
	require.Equal(t, 1, r.core.Footprint().Stray)
}
