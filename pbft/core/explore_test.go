package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestExpireFiresOnlyRunningTimers(t *testing.T) {
	r := newLone(t, 4, 3)

	r.core.Expire()

	require.Zero(t, r.progress().Stats.Suspects)

	r.submit("a")
	r.finishTurn()
	r.core.Expire()

	require.EqualValues(t, 1, r.progress().Stats.Suspects)
}

func TestForgetKeepsThePrimarysPrepareAboveTheBase(t *testing.T) {
	r := newLone(t, 4, 3)
	base := r.block(0, r.root(), "base")
	next := r.block(1, base, "next")
	r.receiveBodies(base)
	r.enterWithBase(1, base)

	r.receive(1, prepareFor(1, 1, base))
	r.core.Forget()

	require.Zero(t, r.core.Footprint().Votes)

	r.receiveBodies(next)
	r.receiveFromEach(prepareFor(1, 1, next), 1, 2)
	r.core.Forget()

	require.Equal(t, 1, r.core.Footprint().Votes)
}

// Forget keeps the backups' PREPAREs only during a view change, and only if they form a PC that is not built yet.
func TestForgetKeepsTheVotesOfAnUnbuiltCertificate(t *testing.T) {
	for name, c := range map[string]struct {
		built  message.Rank // of the replica's highest PC
		stays  bool         // the replica does not leave view 1
		voters []int
		kept   bool
	}{
		"no PC yet":               {voters: []int{0, 2}, kept: true},
		"a lower PC":              {built: message.Rank{View: 1, Seq: 1}, voters: []int{0, 2}, kept: true},
		"a PC of an earlier view": {built: message.Rank{View: 0, Seq: 2}, voters: []int{0, 2}, kept: true},
		"the same PC":             {built: message.Rank{View: 1, Seq: 2}, voters: []int{0, 2}},
		"no view change":          {stays: true, voters: []int{0, 2}},
		"no quorum":               {voters: []int{0}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLone(t, 4, 3)
			var b block
			for view := range message.View(2) {
				b = r.root()
				for _, op := range []string{"a", "b"} {
					b = r.block(view, b, op)
					r.receiveProposal(b)
					if c.built == (message.Rank{View: view, Seq: b.Seq}) {
						r.receiveFromEach(prepareFor(view, 0, b), 0, 1, 2)
						r.finishTurn()
					}
				}
				if view == 0 {
					r.enterWithBase(1, r.root())
				}
			}
			if !c.stays {
				r.receive(1, r.viewChange(1, 2, nil))
			}
			r.core.Forget() // the votes that built the PC
			r.receiveFromEach(prepareFor(1, 0, b), c.voters...)
			before := r.core.Footprint().Votes

			r.core.Forget()

			require.Equal(t, c.kept, r.core.Footprint().Votes == before)
		})
	}
}

// Each difference between two cores shows only in the aspect that covers it.
func TestAspectsAreSeparate(t *testing.T) {
	a := pointAt(1, message.Digest{1})
	for name, c := range map[string]struct {
		step   func(r *lone, member int) // one core gets it with member 0, and the other with member 2
		aspect core.Aspect
	}{
		"a peer's vote":        {func(r *lone, i int) { r.receive(i, commitFor(0, a)) }, core.AspectHeard},
		"its own vote":         {func(r *lone, i int) { r.receive(3, commitFor(message.View(i), a)) }, core.AspectSaid},
		"a CC's signers":       {func(r *lone, i int) { r.receive(1, r.commitCert(0, a, min(i, 1), max(i, 1), 3)) }, core.AspectSigners},
		"a NEW-VIEW's signers": {func(r *lone, i int) { r.receive(1, r.newView(1, nil, min(i, 1), max(i, 1), 3)) }, core.AspectSigners},
	} {
		x, y := newLone(t, 4, 3), newLone(t, 4, 3)

		c.step(x, 0)
		c.step(y, 2)

		require.NotEqual(t, x.core.Fingerprint(), y.core.Fingerprint(), name)
		require.Equal(t, x.core.AppendState(nil, core.AspectAll&^c.aspect), y.core.AppendState(nil, core.AspectAll&^c.aspect), name)
	}
}
