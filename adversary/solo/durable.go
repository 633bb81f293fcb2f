package solo

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The trials in this file check the contract of pbft.Durable (spec X7). The first replica is the reference: it executes
// the same blocks as the second one, and nothing else happens to it.

var (
	afterExecute   = occasion{keepsRecords, "after " + thisOp, "returned"}
	afterReopening = occasion{survivesReopening, "after Close and reopening", "reopened"}
	afterReplacing = occasion{replacesState, "after Restore", "restored"}
)

// storage is what a replica has learnt about a durable application's storage.
type storage struct {
	applied   message.Seq // the highest value that Applied has returned
	forgotten message.Seq // Meta is not called up to this block
}

// withEmptyBlocks puts a block without operations after every third block.
func withEmptyBlocks(blocks [][]Op) (out [][]Op) {
	for i, b := range blocks {
		out = append(out, b)
		if i%3 == 1 && len(b) > 0 {
			out = append(out, []Op{{empty: true, Members: b[0].Members}})
		}
	}
	return out
}

// askApplied returns the result of Applied, or 0 if the application is not Durable.
func (a *actor) askApplied() message.Seq {
	app, ok := a.app.(pbft.Durable)
	if !ok {
		return 0
	}
	a.call("Applied")
	seq, err := app.Applied()
	if err != nil {
		panic(misuse{what: fmt.Sprintf("Applied fails: %v", err), rule: "An error from Applied stops the replica. Return 0 if no block is stored."})
	}
	return seq
}

func (a *actor) forget(through message.Seq) {
	a.forgotten = through
	a.call("Forget")
	if err := a.app.(pbft.Durable).Forget(through); err != nil {
		panic(misuse{what: fmt.Sprintf("Forget(%d) fails: %v", through, err), rule: "An error from Forget stops the replica. Forget may be called again with the same block."})
	}
}

// checkApplied checks that Applied neither goes back nor names a block that was not executed.
func (p *play) checkApplied(o occasion) {
	p.at = p.two
	was, applied := p.two.applied, p.two.askApplied()
	switch {
	case applied > p.two.seq:
		o.fail(nil, "Applied returns %d, but the last block was block %d", applied, p.two.seq)
	case applied >= was:
		p.two.applied = applied
		return
	case o.duty == forgetsNoMore || slices.Contains(duties[o.duty].Methods, "Restore"):
	case p.cause != Killed && p.history[was-1][0].op.empty:
		o.duty = storesEmptyBlocks
	default:
		o.duty = reportsOnlyDurable
	}
	o.fail(nil, "Applied returns %d, although it has returned %d before", applied, was)
}

// checkMetas calls Meta for every block that a replica may ask for.
func (p *play) checkMetas(o occasion) {
	p.at = p.two
	for seq := p.two.forgotten + 1; seq <= p.two.applied; seq++ {
		p.two.call("Meta")
		got, err := p.two.app.(pbft.Durable).Meta(seq)
		want := p.one.metas[seq]
		if err == nil && bytes.Equal(got, want) {
			continue
		}
		if p.cause == Recorded && p.history[seq-1][0].op.empty && len(got) == 0 {
			o.duty = storesEmptyBlocks
		}
		a, b := excerpts(want, got)
		switch {
		case err != nil:
			o.fail(nil, "Applied returns %d, but Meta(%d) fails: %v", p.two.applied, seq, err)
		case len(got) == 0:
			o.fail(nil, "Applied returns %d, but Meta(%d) returns nothing", p.two.applied, seq)
		default:
			o.fail([]value{{"meta", [2]string{a, b}}}, "Meta(%d) does not return the bytes of Block.Meta", seq)
		}
	}
}

// image is what an application shows of its state.
type image struct {
	digest   pbft.Digest
	snapshot []byte
	events   events
	entries  map[string][]byte
}

func (p *play) imageOf(a *actor) image {
	p.at = a
	return image{a.digest(), a.snapshot(), a.events(0), storeprobe.Entries(a.app)}
}

// checkState checks that the second replica has the state after a block.
func (p *play) checkState(o occasion, want image, seq message.Seq) {
	var list []value
	got := p.imageOf(p.two)
	if got.digest != want.digest {
		list = append(list, value{"digest", [2]string{fmt.Sprintf("%x...", want.digest[:8]), fmt.Sprintf("%x...", got.digest[:8])}})
	}
	if !bytes.Equal(got.snapshot, want.snapshot) {
		a, b := excerpts(want.snapshot, got.snapshot)
		list = append(list, value{"snapshot", [2]string{a, b}})
	}
	list = append(list, want.events.compare(got.events)...)
	if keys := compareEntries(storeprobe.Of(p.two.app), want.entries, got.entries); keys != nil {
		list = keys
	}
	switch {
	case len(list) > 0 && seq == 0:
		o.fail(list, "the %s is not that of the initial state", list[0].path)
	case len(list) > 0:
		o.fail(list, "the %s is not that of block %d", list[0].path, seq)
	}
}

func (p *play) checkRecords([]step) {
	p.checkApplied(afterExecute)
	p.checkMetas(afterExecute)
}

// forgetAll calls Forget for one durable block after the other, and once more for the last one.
func (p *play) forgetAll([]step) {
	p.checkRecords(nil)
	if p.two.applied == 0 {
		return
	}
	for again := false; !again; {
		again = p.two.forgotten == p.two.applied
		p.two.forget(min(p.two.forgotten+1, p.two.applied))
		o := occasion{forgetsNoMore, fmt.Sprintf("after Forget(%d)", p.two.forgotten), "after Forget"}
		p.checkApplied(o)
		p.checkMetas(o)
		p.checkState(o, p.imageOf(p.one), p.seq)
	}
}

// openAgain replaces the second replica's instance by one in the given directory.
func (p *play) openAgain(dir string) {
	a := p.two
	p.at, a.given, a.restarted = a, nil, true
	a.call("Close")
	a.close()
	a.doing = constructor
	if dir == a.dir {
		a.doing = reopening
		p.tally.add(reopenings)
	} else {
		a.storage = storage{}
	}
	a.instance = p.start(dir)
}

// reopen closes the second replica and opens it again. It then executes the blocks that were not durable again.
func (p *play) reopen([]step) {
	p.checkApplied(afterExecute)
	p.openAgain(p.two.dir)
	o := afterReopening
	if !is[pbft.Durable](p.two.app) {
		o.duty = startsEmpty
	}
	for p.resume(o); p.two.seq < p.seq; {
		p.follow(o)
	}
}

// resume checks the second replica after it was opened again, and leaves both replicas at the block that it has
// applied.
func (p *play) resume(o occasion) {
	p.checkApplied(o)
	p.moveReference(p.two.applied)
	p.two.skipTo(p.history[:p.two.applied])
	p.checkState(o, p.imageOf(p.one), p.two.seq)
	p.checkMetas(o)
}

// moveReference brings the first replica to the state after a block. If it is further, a new instance takes its place.
func (p *play) moveReference(seq message.Seq) {
	p.at = p.one
	if p.one.seq > seq {
		p.one.call("Close")
		p.one.close()
		p.one.doing = constructor
		p.one = p.newActor(p.start(p.newDir()))
	}
	for p.at = p.one; p.one.seq < seq; {
		p.one.perform(p.history[p.one.seq])
	}
}

// follow has both replicas execute the block of the history that comes next, and compares them.
func (p *play) follow(o occasion) {
	ops := p.history[p.two.seq]
	p.moveReference(p.two.seq)
	want := p.one.perform(ops)
	p.at = p.two
	for i, got := range p.two.perform(ops) {
		op := ops[i].op.Data
		if !bytes.Equal(got, want[i]) {
			sides := [2]string{pbft.DescribeResult(p.one.app, op, want[i]), pbft.DescribeResult(p.one.app, op, got)}
			o.fail([]value{{"result", sides}}, "%s has another result in block %d", named(p.one.app, op), p.two.seq)
		}
	}
	p.checkState(o, p.imageOf(p.one), p.two.seq)
}

// saveImage takes the image from the second replica, because the first has executed the block already.
func (p *play) saveImage([]step) { p.older = p.imageOf(p.two) }

// rollBack reopens the second replica, restores the snapshot from before the last block, and executes that block again.
// An older snapshot shows a Restore that merges even if the workload never deletes anything.
func (p *play) rollBack([]step) {
	if p.seq == 1 { // a replica takes no snapshot of the initial state
		return
	}
	p.openAgain(p.two.dir)
	p.replace(p.older, p.seq-1)
	p.follow(afterReplacing)
}

// replace restores a snapshot into the second replica, which has just been opened. If the application refuses to
// replace its state, it gets an empty directory, as it would from an operator.
func (p *play) replace(want image, seq message.Seq) {
	p.at = p.two
	applied, had := p.two.askApplied(), p.imageOf(p.two)
	err := p.two.restore(bytes.NewReader(want.snapshot), seq)
	if errors.Is(err, pbft.ErrDiscardState) && applied > 0 {
		p.tally.add(refusals)
		o := occasion{refusesUnchanged, "after ErrDiscardState", "refused"}
		p.two.applied = applied
		p.checkApplied(o)
		p.checkState(o, had, applied)
		p.openAgain(p.newDir())
		err = p.two.restore(bytes.NewReader(want.snapshot), seq)
	} else if applied > 0 {
		p.tally.add(replacements)
	}
	if err != nil {
		afterReplacing.fail(nil, "the error is: %v", err)
	}
	p.two.skipTo(p.history[:seq])
	p.checkState(afterReplacing, want, seq)
}
