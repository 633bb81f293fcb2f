package abcitest

import (
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// One operation of the test stands for a whole turn, so that the adversary can reorder and remove operations freely.
// Between two of them a turn is open, whose height and time are fixed.

// perform executes an operation of the test, and returns its result.
func (r *replica) perform(seq message.Seq, op pbft.Op) []byte {
	if d, ok := parseWait(op.Data); ok {
		r.wait(seq, op.Members, d)
		return r.machine.Clock().Now().AppendFormat([]byte("the time is "), time.RFC3339Nano)
	}
	p, ok := parsePlan(op.Data)
	if !ok {
		return r.describeOutcome(chain.Outcome{Verdict: chain.Malformed})
	}
	if !r.mayPropose(op.Client) { // the chain may not have begun, or the member may be new
		r.wait(seq, op.Members, 0)
	}
	if !r.mayPropose(op.Client) {
		return r.describeOutcome(chain.Outcome{Verdict: chain.NotValidator})
	}
	var txs [][]byte
	if p.prepares {
		txs = r.proposal(op.Client, p.mempool)
	}
	outcome := r.propose(seq, op, append(txs, p.unchecked...))
	if outcome.Verdict == chain.Rejected && len(p.unchecked) == 0 {
		panic(incoherent(r.app.height, txs))
	}
	return r.describeOutcome(outcome)
}

func (r *replica) mayPropose(key message.PublicKey) bool {
	v := r.machine.View()
	return v.TakesTurns && v.Turns.Lets(key) && v.Current.Power(key) > 0
}

// propose uses the open turn in the name of an operation's sender, and opens the next one.
func (r *replica) propose(seq message.Seq, op pbft.Op, txs [][]byte) chain.Outcome {
	part := turns.Part{Bytes: chain.Proposal{Txs: txs}.Encode()}
	part.Turn, part.Count = r.machine.View().Turns.Turn, 1
	op.Data = part.Encode()
	r.outcome = chain.Outcome{Verdict: chain.NotValidator} // the schedule ignores a member that has just left
	r.execute(seq, op)
	r.confirm(seq, op.Members)
	return r.outcome
}

// wait has all members report a time that is d after the agreed one.
func (r *replica) wait(seq message.Seq, members *message.Members, d time.Duration) {
	from := r.machine.Clock().Now()
	if from.Before(r.genesis.Doc.GenesisTime) {
		from = r.genesis.Doc.GenesisTime
	}
	r.executeFromAll(seq, members, agreed.Reading(from.Add(d)))
	r.confirm(seq, members)
}

// confirm has all members report this replica's state. The adversary compares it with those of the others.
func (r *replica) confirm(seq message.Seq, members *message.Members) {
	r.executeFromAll(seq, members, r.machine.View().Report.Encode())
}

func (r *replica) executeFromAll(seq message.Seq, members *message.Members, data []byte) {
	ops := make([]pbft.Op, members.Len())
	for i := range ops {
		ops[i] = pbft.Op{Client: members.At(i).Key, Data: data, Members: members}
	}
	r.execute(seq, ops...)
}
