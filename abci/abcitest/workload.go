package abcitest

import (
	"bytes"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/pbft"
)

// The test has two operations besides the adapter's, which a replica translates into those.
const (
	// opUnprepared begins a Byzantine validator's proposal. A byte with the number of its other transactions follows,
	// then those with their lengths, and then the last one. That has no length, so the proposal stays well-formed when
	// the adversary inserts or cuts bytes.
	opUnprepared = 'U'
	// opWait is followed by a duration, by which all members' clocks advance. A workload has no state, so it cannot
	// draw increasing readings itself.
	opWait = "wait "
)

func unprepared(txs [][]byte) []byte {
	last := len(txs) - 1
	op := []byte{opUnprepared, byte(last)}
	for _, tx := range txs[:last] {
		op = journal.AppendField(op, tx)
	}
	return append(op, txs[last]...)
}

func parseUnprepared(op []byte) (txs [][]byte, ok bool) {
	if len(op) < 2 || op[0] != opUnprepared {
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
	*config
	tx func(adversary.Source) []byte

	mu       sync.Mutex
	prepared map[offer][]byte
}

// offer is what a member has received from clients, as an encoded proposal.
type offer struct {
	member int
	txs    string
}

// preparedMax bounds workload.prepared, which is emptied when it is full.
const preparedMax = 1 << 16

// client lets time pass. Sometimes it draws a proposal, which the adapter ignores because a client is not a validator.
func (w *workload) client(src adversary.Source) []byte {
	if src.Draw("client proposes", 8) == 7 {
		return chain.Proposal{Txs: [][]byte{w.tx(src)}}.Encode()
	}
	return []byte(opWait + waits[src.Draw("wait", uint64(len(waits)))].String())
}

// member draws a proposal. Any member may be Byzantine, because a proposal of each kind can become any height.
func (w *workload) member(src adversary.Source, member int) []byte {
	draw := func(n uint64) (txs [][]byte) {
		for range n {
			txs = append(txs, bytes.Clone(w.tx(src)))
		}
		return txs
	}
	switch src.Draw("kind of proposal", 8) {
	case 0, 1, 2:
		return unprepared(draw(1))
	case 3:
		txs := draw(2)
		return unprepared(append(txs, txs[0]))
	}
	return w.proposal(member, draw(src.Draw("transactions", 4)))
}

// proposal returns what a correct validator proposes. It gives the same answer each time, because a seed must repeat
// its run although PrepareProposal may be nondeterministic.
func (w *workload) proposal(member int, txs [][]byte) []byte {
	key := offer{member, string(chain.Proposal{Txs: txs}.Encode())}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.prepared == nil || len(w.prepared) >= preparedMax {
		w.prepared = map[offer][]byte{}
	}
	if w.prepared[key] == nil {
		w.prepared[key] = w.prepare(member, txs)
	}
	return bytes.Clone(w.prepared[key])
}

// prepare passes transactions through a new instance. If that fails, it proposes them as they are. A replica then fails
// in the same way, where the failure is reported with its steps.
func (w *workload) prepare(member int, txs [][]byte) (op []byte) {
	defer func() {
		if recover() != nil || op == nil {
			op = chain.Proposal{Txs: txs}.Encode()
		}
	}()
	cluster := adversary.Scenario{Replicas: max(4, member+1)}.Genesis()
	r, err := newReplica(w.config, cluster)
	if err != nil {
		return nil
	}
	defer r.Close()
	self := cluster.Members[member].Key
	r.Execute(&pbft.Block{Seq: 1, Ops: []pbft.Op{{Client: self, Data: chain.Proposal{}.Encode()}}})
	return chain.Proposal{Txs: r.prepare(self, txs)}.Encode()
}
