package core_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// accepted returns an output with a record for which nothing waits.
func accepted() core.Output {
	return core.Output{Persist: []core.Record{{Kind: core.RecordState, State: new(core.HardState)}}}
}

// committed returns an output that sends this replica's COMMIT.
func committed(view message.View, seq message.Seq) core.Output {
	o := accepted()
	o.Send = []core.Outgoing{{All: true, Msg: &message.Commit{View: view, Seq: seq}}}
	return o
}

// decided returns an output that decides blocks, with a CC for the last of them.
func decided(view message.View, seqs ...message.Seq) (o core.Output) {
	o.Persist = []core.Record{{Kind: core.RecordCommit, Message: &message.CommitCert{View: view, Seq: seqs[len(seqs)-1]}}}
	for _, s := range seqs {
		o.Execute = append(o.Execute, core.Decided{Point: message.Point{Seq: s}})
	}
	return o
}

func executes(list ...core.Output) (seqs []message.Seq) {
	for i := range list {
		for k := range list[i].Execute {
			seqs = append(seqs, list[i].Execute[k].Point.Seq)
		}
	}
	return seqs
}

// write calls Write and Written, and returns the released outputs and whether a sync was needed.
func write(r *core.Release) ([]core.Output, bool) {
	_, sync := r.Write()
	return r.Written(sync), sync
}

func started(durable bool) *core.Release {
	r := core.NewRelease(0, durable, new(core.Restored))
	return &r
}

// Spec N7: a PREPARE does not wait for the disk, unless the record that enters its view is not durable yet.
func TestReleaseProposalsBeforeTheSync(t *testing.T) {
	r := started(false)
	proposal := accepted()
	proposal.Early = []core.Outgoing{{All: true, Msg: &message.Prepare{Seq: 1}}}
	require.Len(t, r.Take(proposal).Early, 1)

	entry := accepted()
	entry.Barrier = true
	r.Take(entry)
	require.Empty(t, r.Take(proposal).Early, "the entry into the view is not durable")
	_, sync := r.Write()
	require.True(t, sync)
	require.Empty(t, r.Take(proposal).Early, "nor is it while the disk is at work")
	free := r.Written(true)
	require.Empty(t, free[0].Early, "this one has left before")
	require.Len(t, free[2].Early, 1)
	require.Len(t, r.Take(proposal).Early, 1)
}

// Spec N7: the log is synced only when something waits for it. That sync also covers the earlier records.
func TestReleaseSyncsForWhoWaits(t *testing.T) {
	r := started(false)
	vote := core.Output{Send: committed(0, 1).Send}
	r.Take(accepted())
	_, sync := write(r)
	require.False(t, sync, "nothing waits")
	r.Take(vote)
	_, sync = r.Write()
	require.True(t, sync, "the vote rests on what was written before")
	require.Panics(t, func() { r.Written(false) })
	require.Len(t, r.Written(true), 1)
	r.Take(vote)
	r.Take(decided(0, 1))
	_, sync = write(r)
	require.False(t, sync, "all is durable, and a certificate that a COMMIT stands for binds nobody")
	for _, o := range []core.Output{{Barrier: true}, {Evidence: []*message.Evidence{nil}}, {Fault: new(core.ForkedError)}} {
		o.Persist = accepted().Persist
		r.Take(o)
		_, sync = write(r)
		require.True(t, sync)
	}
}

// Spec N7: with SyncAhead, the log is synced once 128 KB of blocks are not durable.
func TestReleaseSyncsAhead(t *testing.T) {
	r := started(false)
	syncs := func(o core.Output) bool {
		r.Take(o)
		_, sync := write(r)
		return sync
	}
	block := func(kb uint32, ahead bool) core.Output {
		b := &message.Block{Header: message.Header{PayloadSize: kb << 10}}
		return core.Output{Persist: []core.Record{{Kind: core.RecordBlock, Block: b}}, SyncAhead: ahead}
	}
	require.False(t, syncs(block(127, true)))
	require.True(t, syncs(block(1, true)), "blocks add up")
	require.False(t, syncs(block(127, true)))
	require.True(t, syncs(committed(0, 1)))
	require.False(t, syncs(block(127, true)), "the sync for the COMMIT took the blocks along")
	require.False(t, syncs(block(1024, false)), "the COMMIT is about to follow")
}

// Spec N6: a decided block is executed without waiting for its CC if this replica has a durable COMMIT that covers the
// block, in the view that decided it.
func TestReleaseBlocksByTheOwnCommit(t *testing.T) {
	r := started(false)
	r.Take(committed(3, 2))
	write(r)
	require.Equal(t, []message.Seq{1}, executes(r.Take(decided(3, 1))))

	r.Take(committed(3, 4))
	_, _ = r.Write()
	require.Equal(t, []message.Seq{2}, executes(r.Take(decided(3, 2, 3))), "the COMMIT for 3 is on its way to the disk")
	require.Equal(t, []message.Seq{3}, executes(r.Written(true)...))

	r.Take(committed(4, 5))
	require.Equal(t, []message.Seq{4}, executes(r.Take(decided(3, 4))))
	require.Empty(t, executes(r.Take(decided(4, 5))), "a COMMIT of another view says nothing of 5")
	free, _ := write(r)
	require.Equal(t, []message.Seq{5}, executes(free...))
}

// Spec N6, X7: without such a COMMIT, or with a durable application, a decided block waits until its CC is durable.
func TestReleaseBlocksByTheCertificate(t *testing.T) {
	r := started(false)
	require.Empty(t, executes(r.Take(decided(0, 1))))
	free, sync := write(r)
	require.True(t, sync, "no COMMIT stands for the certificate")
	require.Equal(t, []message.Seq{1}, executes(free...))

	r = started(true)
	r.Take(committed(0, 2))
	write(r)
	require.Empty(t, r.Take(decided(0, 1)).Execute, "an application that keeps its state is never ahead of the certificate (spec X7)")
	free, sync = write(r)
	require.True(t, sync)
	require.Equal(t, []message.Seq{1}, executes(free...))
}

// Spec N7: Proof returns a certificate only once this replica's vote in it is durable.
func TestReleaseProof(t *testing.T) {
	r := started(false)
	r.Take(committed(0, 1))
	o := decided(0, 1)
	r.Take(o)
	_, _ = r.Write()
	require.Nil(t, r.Proof())
	r.Written(true)
	require.Equal(t, o.Persist[0].Message, r.Proof())
}

// Spec N6: blocks that a weak quorum decided at least an interval ago wait for neither a COMMIT nor a CC, unless the
// application is durable.
func TestReleaseOldBlocksAtOnce(t *testing.T) {
	old := decided(3, 1, 2, 3)
	old.Execute[0].Old, old.Execute[1].Old = true, true
	for durable, want := range map[bool][]message.Seq{false: {1, 2}, true: nil} {
		r := started(durable)
		o := old
		o.Execute = slices.Clone(old.Execute)
		require.Equal(t, want, executes(r.Take(o)))
		free, _ := write(r)
		require.Equal(t, []message.Seq{1, 2, 3}[len(want):], executes(free...))
	}
	r := started(false)
	r.Take(decided(3, 1))
	later := decided(3, 2)
	later.Execute[0].Old = true
	require.Empty(t, executes(r.Take(later)), "in their order")
	free, _ := write(r)
	require.Equal(t, []message.Seq{1, 2}, executes(free...))
}

// Blocks up to a durable checkpoint are read for others without waiting for the disk (spec N7).
func TestReleaseBlocksForOthers(t *testing.T) {
	r := started(false)
	pulls := func() core.Output {
		o := accepted()
		o.Serve = []core.Serve{{Last: 8}, {Last: 16}}
		return o
	}
	stable := core.Output{Persist: []core.Record{{Kind: core.RecordStable, Message: &message.CheckpointCert{Seq: 8}}}}
	r.Take(stable)
	_, _ = r.Write()
	require.Empty(t, r.Take(pulls()).Serve, "the certificate is on its way to the disk")
	r.Written(false)
	require.Empty(t, r.Take(pulls()).Serve, "and may be lost in a crash")
	_, _ = r.Write()
	require.Len(t, r.Written(true), 2)
	require.Equal(t, pulls().Serve[:1], r.Take(pulls()).Serve)
	free, sync := write(r)
	require.True(t, sync)
	require.Equal(t, pulls().Serve[1:], free[0].Serve, "what came before has not left twice")
}

// Spec N6: an old block stays behind an earlier one that waits, whatever outputs and writes come between them.
func TestReleaseKeepsBlocksInOrder(t *testing.T) {
	r := started(false)
	old := decided(0, 2)
	old.Execute[0].Old = true
	_, _ = r.Write()
	r.Take(decided(0, 1))
	r.Take(accepted())

	require.Empty(t, r.Take(old).Execute)
	require.Empty(t, r.Written(false))

	free, _ := write(r)
	require.Equal(t, []message.Seq{1, 2}, executes(free...))
}

// Spec N7: an empty output is not queued, unless it is a barrier, which the next write lifts.
func TestReleaseEmptyOutputs(t *testing.T) {
	r := started(false)

	r.Take(core.Output{})
	require.Zero(t, r.Len())

	r.Take(core.Output{Barrier: true})
	write(r)
	require.Len(t, r.Take(core.Output{Early: make([]core.Outgoing, 1)}).Early, 1)
}

// Spec N6, X7: a block whose CC is already durable needs no further sync.
func TestReleaseSyncsNoCleanLog(t *testing.T) {
	r := started(true)
	o := decided(0, 1, 2)
	r.Take(core.Output{Persist: o.Persist, Execute: o.Execute[:1]})
	write(r)

	r.Take(core.Output{Execute: o.Execute[1:]})
	free, sync := write(r)

	require.False(t, sync)
	require.Equal(t, []message.Seq{2}, executes(free...))
}

// shelf models a disk that keeps only what was synced. It checks rules N6 and N7 independently of Release.
type shelf struct {
	*testing.T
	taken, synced    uint64   // numbers of outputs, from 1
	entries, binding []uint64 // outputs with a Barrier, and with a record that binds
	view             message.View
	voted, decided   message.Seq
	certified        map[message.Seq]uint64       // by block: the output with its certificate
	decisions        map[message.View]message.Seq // the newest certificates
	commits          map[message.View]message.Seq // this replica's newest COMMITs that were sent
	executed         message.Seq
}

// next returns a random output. Its messages carry its number.
func (x *shelf) next(rnd *rand.Rand) (o core.Output) {
	x.taken++
	number := core.Outgoing{Msg: &message.Status{Nonce: x.taken}}
	o.Early = []core.Outgoing{number}
	if rnd.IntN(16) == 0 {
		x.view, x.voted, x.entries, o.Barrier = x.view+1, x.decided, append(x.entries, x.taken), true
	}
	if o.Barrier || rnd.IntN(2) == 0 {
		o.Persist, x.binding = accepted().Persist, append(x.binding, x.taken)
	}
	if rnd.IntN(3) == 0 {
		x.voted += message.Seq(rnd.IntN(3))
		o.Send = []core.Outgoing{{Msg: &message.Commit{View: x.view, Seq: x.voted}}, number}
	}
	if n := rnd.IntN(3); n > 0 {
		seqs := []message.Seq{x.decided + 1, x.decided + 2}[:n]
		view := x.view - min(x.view, message.View(rnd.IntN(4)/3)) // some come late
		d := decided(view, seqs...)
		if rnd.IntN(8) == 0 {
			d.Persist, x.binding = accepted().Persist, append(x.binding, x.taken) // by a checkpoint
		} else {
			x.decisions[view] = seqs[n-1]
		}
		for _, s := range seqs {
			x.certified[s] = x.taken
		}
		x.decided, o.Persist, o.Execute = seqs[n-1], append(o.Persist, d.Persist...), d.Execute
	}
	return o
}

// check verifies that the released outputs depend only on durable records.
func (x *shelf) check(free ...core.Output) {
	rest := func(m message.Message, list []uint64) {
		if m, ok := m.(*message.Status); ok {
			lost := func(k uint64) bool { return x.synced < k && k <= m.Nonce }
			require.False(x, slices.ContainsFunc(list, lost), "a message of output %d leaves, and output %d is synced", m.Nonce, x.synced)
		}
	}
	for i := range free {
		for _, m := range free[i].Early {
			rest(m.Msg, x.entries)
		}
		for _, m := range free[i].Send {
			rest(m.Msg, x.binding)
			if m, ok := m.Msg.(*message.Commit); ok {
				x.commits[m.View] = m.Seq
			}
		}
	}
	for _, s := range executes(free...) {
		require.Equal(x, x.executed+1, s)
		x.executed = s
		shown := x.certified[s] <= x.synced
		for view, top := range x.decisions {
			shown = shown || top >= s && x.commits[view] >= s
		}
		require.True(x, shown, "block %d is executed, and neither its certificate nor a COMMIT for it is durable", s)
	}
}

// Spec N6, N7: with random outputs and writes, nothing is released before the records that it depends on are durable.
func TestReleaseRestsOnWhatIsDurable(t *testing.T) {
	for seed := range longtest.Pick[uint64](40, 200) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		x := &shelf{T: t, certified: map[message.Seq]uint64{}, decisions: map[message.View]message.Seq{}, commits: map[message.View]message.Seq{}}
		r := started(seed%4 == 0)
		take := func() {
			for range rnd.IntN(4) {
				x.check(r.Take(x.next(rnd)))
			}
		}
		for range 100 {
			take()
			_, sync := r.Write()
			through := x.taken
			take() // while the disk is at work
			if sync {
				x.synced = through
			}
			x.check(r.Written(sync)...)
		}
		free, sync := write(r)
		if sync {
			x.synced = x.taken
		}
		x.check(free...)
		require.Equal(t, x.decided, x.executed, "nothing is left behind")
	}
}
