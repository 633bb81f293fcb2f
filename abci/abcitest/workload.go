package abcitest

import (
	"bytes"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/adversary"
)

// A replica translates the operations of the test into the adapter's. An encoded chain.Proposal has the transactions
// that clients have sent to a correct validator, and these are the others.
const (
	// opUnprepared begins a Byzantine validator's proposal. A byte with the number of its other transactions follows,
	// then those with their lengths, and then the last one. That has no length, so the proposal stays well-formed when
	// the adversary inserts or cuts bytes.
	opUnprepared = 'U'
	// opAppended is like opUnprepared, but the transactions follow what PrepareProposal returns for an empty mempool.
	// That gets them past an application which rejects all proposals without a header of its own.
	opAppended = 'A'
	// opWait is followed by a duration, by which all members' clocks advance. A workload has no state, so it cannot
	// draw increasing readings itself.
	opWait = "wait "
)

// plan says how a validator makes its proposal.
type plan struct {
	prepares  bool // it begins with what CheckTx and PrepareProposal make of mempool
	mempool   [][]byte
	unchecked [][]byte // a Byzantine validator adds these
}

func parsePlan(op []byte) (plan, bool) {
	if txs, ok := parseUnchecked(op); ok {
		return plan{prepares: op[0] == opAppended, unchecked: txs}, true
	}
	p, ok := chain.ParseProposal(op)
	return plan{prepares: true, mempool: p.Txs}, ok
}

func unchecked(kind byte, txs [][]byte) []byte {
	last := len(txs) - 1
	op := []byte{kind, byte(last)}
	for _, tx := range txs[:last] {
		op = journal.AppendField(op, tx)
	}
	return append(op, txs[last]...)
}

func parseUnchecked(op []byte) (txs [][]byte, ok bool) {
	if len(op) < 2 || op[0] != opUnprepared && op[0] != opAppended {
		return nil, false
	}
	rest := op[2:]
	for range op[1] {
		var tx []byte
		if tx, rest, ok = journal.CutField(rest); !ok {
			return nil, false
		}
		txs = append(txs, tx)
	}
	return append(txs, rest), true
}

var waits = []time.Duration{time.Second, time.Millisecond, 7 * time.Second, time.Minute, time.Hour}

func parseWait(op []byte) (d time.Duration, ok bool) {
	text, ok := bytes.CutPrefix(op, []byte(opWait))
	if !ok {
		return 0, false
	}
	d, err := time.ParseDuration(string(text))
	return d, err == nil && d > 0 && d <= time.Hour
}

// workload draws the operations of a test.
type workload struct {
	tx func(adversary.Source) []byte
}

// client lets time pass. Sometimes it draws a proposal, which the adapter ignores because a client is not a validator.
func (w *workload) client(src adversary.Source) []byte {
	if src.Draw("client proposes", 8) == 7 {
		return chain.Proposal{Txs: [][]byte{w.tx(src)}}.Encode()
	}
	return []byte(opWait + waits[src.Draw("wait", uint64(len(waits)))].String())
}

// member draws a proposal. Any member may be Byzantine, because a proposal of each kind can become any height.
func (w *workload) member(src adversary.Source, _ int) []byte {
	draw := func(n uint64) (txs [][]byte) {
		for range n {
			txs = append(txs, bytes.Clone(w.tx(src)))
		}
		return txs
	}
	switch src.Draw("kind of proposal", 8) {
	case 0, 1, 2:
		return unchecked(opUnprepared, draw(1))
	case 3:
		txs := draw(2)
		return unchecked(opUnprepared, append(txs, txs[0]))
	case 4:
		return unchecked(opAppended, draw(1))
	}
	return chain.Proposal{Txs: draw(src.Draw("transactions", 4))}.Encode()
}
