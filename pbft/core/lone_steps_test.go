package core_test

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the steps that several tests of a lone replica take to reach a view change, a checkpoint or a restart.

// blocksFromRoot returns a chain of n blocks of view 0. The checkpoint interval of a lone replica is 8.
func (r *lone) blocksFromRoot(name string, n int) (chain []block) {
	for b := r.root(); len(chain) < n; {
		b = r.block(0, b, fmt.Sprint(name, len(chain)+1))
		chain = append(chain, b)
	}
	return chain
}

// otherMembers returns the members apart from this replica and those in except.
func (r *lone) otherMembers(except ...int) (list []int) {
	for i := range r.w.hosts {
		if i != r.id && !slices.Contains(except, i) {
			list = append(list, i)
		}
	}
	return list
}

// commitBlocks has the replica accept blocks of view 0, and send its COMMIT for the last one.
func (r *lone) commitBlocks(chain ...block) {
	for _, b := range chain {
		r.receiveProposal(b)
	}
	for _, i := range r.otherMembers(0) {
		r.receive(i, prepareFor(0, 0, chain[len(chain)-1]))
	}
	r.finishTurn()
}

// decideBlocks gives the replica blocks of view 0 and a CC of that view, so that it executes them without a vote.
func (r *lone) decideBlocks(chain ...block) {
	r.receiveBodies(chain...)
	r.receive(0, r.commitCert(0, chain[len(chain)-1], r.otherMembers()...))
	r.finishTurn()
}

// stableAt returns the other members' certificate for a block in a recovery generation. It has the digests that the
// replica has signed for the block, if any.
func (r *lone) stableAt(b block, generation uint64) *message.CheckpointCert {
	body := message.CheckpointBody{Seq: b.Seq, Chain: b.Chain, Members: r.w.cfg.Members.Digest()}
	for _, m := range r.sentKind(message.KindCheckpoint) {
		if own := m.(*message.Checkpoint); own.Seq == b.Seq {
			body = own.CheckpointBody
		}
	}
	body.SetAgain(generation)
	return &message.CheckpointCert{CheckpointBody: body, Votes: r.votes(&message.Checkpoint{CheckpointBody: body}, b.Seq, r.otherMembers())}
}

// receiveChanges gives the replica the members' VIEW-CHANGEs that report pc.
func (r *lone) receiveChanges(view message.View, pc *message.PrepareCert, members ...int) {
	for _, i := range members {
		r.receive(i, r.viewChange(i, view, pc))
	}
}

// receivePongs makes members count as not silent (spec V9).
func (r *lone) receivePongs(members ...int) {
	for _, i := range members {
		r.receive(i, &message.Status{Echo: 1})
	}
}

// letPass moves the replica's clock in steps that are too short to count as a pause (spec T5).
func (r *lone) letPass(d clock.Duration) {
	r.finishTurn()
	for ; d > 0; d -= 10 * clock.Millisecond {
		r.tick(10 * clock.Millisecond)
		r.finishTurn()
	}
}

// startAgain starts a replica that is down, and forgets what it has sent before.
func (r *lone) startAgain() {
	r.sent = nil
	r.boot(false)
	r.finishTurn()
}

// crashAndLose restarts the replica after a crash that has damaged the blocks from first to last in its log.
func (r *lone) crashAndLose(first, last message.Seq) {
	r.crash(0)
	r.loseBlocks(first, last)
	r.startAgain()
}

// loggedState returns the hard state in the replica's log.
func (r *lone) loggedState() core.HardState { return core.Assemble(r.disk, r.w.root).State }

// pullsSent returns the replica's pulls of blocks, and the members that it has sent them to.
func (r *lone) pullsSent() (pulls []*message.Fetch, to []int) {
	for _, o := range r.sent {
		if m, ok := o.Msg.(*message.Fetch); ok {
			pulls, to = append(pulls, m), append(to, int(o.To))
		}
	}
	return pulls, to
}

func headerOnly(b block) *message.PrePrepare {
	return &message.PrePrepare{Parent: b.body.Parent, Header: b.body.Header}
}
