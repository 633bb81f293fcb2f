package abcitest

import (
	"bytes"
	"crypto/sha256"
	"sync"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// proposal returns what a correct validator makes of its mempool in the open turn. A second instance prepares it,
// because a replica must be able to execute a proposal that it has not seen before.
func (r *replica) proposal(proposer message.PublicKey, mempool [][]byte) [][]byte {
	v := r.machine.View()
	key := occasion{v.Report.State, v.Turns.Time.UnixNano(), v.MaxTxBytes, proposer, sha256.Sum256(chain.Proposal{Txs: mempool}.Encode())}
	encoded := r.config.proposals.first(key, nil)
	if encoded == nil {
		txs := r.prepare(r.currentProposer(), proposer, mempool)
		encoded = r.config.proposals.first(key, chain.Proposal{Txs: txs}.Encode())
	}
	p, _ := chain.ParseProposal(encoded)
	return p.Txs
}

// prepare returns what an instance's PrepareProposal makes of the transactions that pass its CheckTx.
func (r *replica) prepare(on *replica, proposer message.PublicKey, txs [][]byte) [][]byte {
	var valid [][]byte
	for _, tx := range txs {
		own := bytes.Clone(tx) // the application may keep it
		checked := on.conn.CheckTxs([][]byte{own}, abci.CheckTxType_New)[0]
		if checked.Err != nil {
			panic(on.blame(checked.Err, checkAdvice))
		}
		if checked.Response.IsOK() {
			valid = append(valid, own)
		}
	}
	_, prepared, err := r.machine.PrepareOn(on.conn, proposer, valid)
	if err != nil {
		panic(on.blame(err, prepareAdvice))
	}
	return prepared
}

// record adds a height to the history, and commits it.
func (r *replica) record(h *journal.Height, commit func() error) error {
	request, err := h.Request.Marshal()
	if err != nil {
		return err
	}
	r.history = journal.AppendField(r.history, request)
	return commit()
}

// currentProposer returns the second instance, after it has executed all heights of this one.
func (r *replica) currentProposer() *replica {
	if r.proposer == nil {
		p, err := newReplica(r.config, r.cluster)
		if err != nil {
			panic(err)
		}
		r.proposer = p
		p.execute(1) // calls InitChain
	}
	p := r.proposer
	for rest := r.history[len(p.history):]; len(rest) > 0; {
		var request []byte
		request, rest, _ = journal.CutField(rest)
		if err := p.follow(request); err != nil {
			panic(p.blame(err, executeAdvice))
		}
	}
	p.history = r.history
	return p
}

// follow executes a height of the history. It compares no results, because the adversary finds a difference between
// replicas together with its cause.
func (r *replica) follow(request []byte) error {
	req := new(abci.RequestFinalizeBlock)
	if err := req.Unmarshal(request); err != nil {
		return err
	}
	if _, err := r.conn.ProcessProposal(chain.ProcessRequest(req)); err != nil {
		return err
	}
	if _, err := r.conn.FinalizeBlock(req); err != nil {
		return err
	}
	_, err := r.conn.Commit()
	return err
}

// occasion identifies a call of PrepareProposal.
type occasion struct {
	state    message.Digest
	time     int64
	maxBytes int64
	proposer message.PublicKey
	mempool  message.Digest
}

// proposalsKept is the least number of recently used proposals that a test remembers. It forgets them at twice as many.
const proposalsKept = 1 << 16

// proposals gives all replicas and all runs of a test the same proposal on the same occasion, although PrepareProposal
// may be nondeterministic. It is safe for concurrent use.
type proposals struct {
	mu           sync.Mutex
	newer, older map[occasion][]byte
}

// first returns the first proposal other than nil that it was given for an occasion. That must not be modified.
func (p *proposals) first(key occasion, proposal []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.newer[key]; known != nil {
		return known
	}
	if known := p.older[key]; known != nil {
		proposal = known
	}
	if p.newer == nil || len(p.newer) == proposalsKept {
		p.newer, p.older = make(map[occasion][]byte), p.newer
	}
	p.newer[key] = proposal
	return proposal
}
