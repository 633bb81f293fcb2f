package chain

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Execute implements pbft.Application. It stops the replica if the application or the journal fails.
func (m *Machine) Execute(b *pbft.Block) [][]byte {
	results, err := m.execute(b)
	if err != nil {
		if p, ok := errors.AsType[*appconn.PanicError](err); ok {
			m.cfg.Logger.Error("the application panicked", "panic", p.Value, "stack", string(p.Stack))
		}
		b.Abort(err)
	}
	return results
}

func (m *Machine) execute(b *pbft.Block) ([][]byte, error) {
	if err := m.locked(func() error { return m.begin(b) }); err != nil {
		return nil, err
	}
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		if m.tick(op) {
			continue
		}
		if sig, ok := parseSignature(op.Data); ok {
			m.noteSignature(op, sig)
			continue
		}
		err := m.locked(func() error {
			at := journal.Position{Seq: b.Seq, Op: i}
			if m.turns != nil {
				return m.executeInTurns(op, at)
			}
			if err := m.checkNoTurns(op); err != nil {
				return err
			}
			outcome, err := m.executeProposal(op.Client, bytes.Clone(op.Data), at)
			if outcome.Verdict == Accepted {
				m.ledger.exempt(op.Client, op.Data)
				m.ledger.renewAllowances()
			}
			results[i] = outcome.encode()
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return results, m.locked(func() error { return m.end(b, results) })
}

// end completes a block. A rejection leaves no height in the journal, so the state is saved before the replica can report
// it. Otherwise a restart would ask the application again, whose verdict may have been corrected meanwhile.
func (m *Machine) end(b *pbft.Block, results [][]byte) error {
	if err := m.checkRecalled(b.Seq); err != nil {
		return err
	}
	inTurns := m.turns != nil && len(b.Ops) > 0
	if inTurns {
		if err := m.advanceTurns(); err != nil {
			return err
		}
	}
	m.seq = b.Seq
	if err := m.cfg.Journal.PutMeta(b.Seq, b.Meta(results)); err != nil {
		return err
	}
	if m.rejected {
		if err := m.save(); err != nil {
			return err
		}
	}
	if inTurns {
		m.publish()
	}
	return nil
}

// begin prepares the machine for the operations of a block.
func (m *Machine) begin(b *pbft.Block) error {
	if err := m.catchUp(); err != nil || len(b.Ops) == 0 {
		return err
	}
	m.ledger.beginBlock(b.Ops[0].Members)
	if m.turns == nil && b.Version >= turnsVersion {
		m.turns = new(turns.Schedule)
		m.cfg.Logger.Info("the validators take turns from now on", "after_height", m.state.Height)
	}
	if m.turns != nil {
		m.turns.Follow(b.Ops[0].Members)
	}
	return nil
}

// tick reports whether an operation is a clock reading, and takes it.
func (m *Machine) tick(op pbft.Op) bool {
	is := m.clock.Tick(op)
	if is {
		m.awaitNextSecond()
	}
	return is
}

// locked calls f under the lock, unless an earlier call has failed.
func (m *Machine) locked(f func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failed == nil {
		m.failed = f()
	}
	return m.failed
}

func (m *Machine) noteSignature(op pbft.Op, sig []byte) {
	if m.cfg.OnSignature == nil || op.Members == nil {
		return
	}
	if i := op.Members.IndexOfKey(op.Client); i >= 0 && op.Members.At(i).Power > 0 {
		m.cfg.OnSignature(op.Client, bytes.Clone(sig))
	}
}

// executeProposal decides whether a proposal becomes the next height, and executes that. The application may keep its
// bytes.
func (m *Machine) executeProposal(proposer message.PublicKey, proposal []byte, at journal.Position) (Outcome, error) {
	if m.state.Current.Power(proposer) == 0 {
		return Outcome{Verdict: NotValidator}, nil
	}
	p, ok := ParseProposal(proposal)
	switch {
	case !ok:
		return Outcome{Verdict: Malformed}, nil
	case p.size() > m.maxTxBytes():
		return Outcome{Verdict: TooLarge}, nil
	case m.turns == nil && p.Only != 0 && p.Only != m.state.nextHeight(m.cfg.Genesis):
		return Outcome{Verdict: Superseded}, nil
	}
	h := m.state.propose(m.cfg.Genesis, proposer, p.Txs, m.nextTime())
	h.At = at
	decide := m.decide
	if _, last := m.cfg.Journal.Range(); h.Request.Height <= last {
		decide = m.recall
	}
	accepted, err := decide(h)
	if err != nil {
		return Outcome{}, fmt.Errorf("height %d: %w", h.Request.Height, err)
	}
	if !accepted {
		return Outcome{Verdict: Rejected}, nil
	}
	return Outcome{Accepted, h.Request.Height, h.ResultsHash, h.Response.AppHash}, nil
}

// decide asks the application about a new proposal, and commits it if it is accepted. The height is durable in the
// journal before Commit, so the journal has every height that the application has.
func (m *Machine) decide(h *journal.Height) (accepted bool, err error) {
	if accepted, err := m.process(h.Request); !accepted {
		m.rejected = true
		return false, err
	}
	if h.Response, h.ResultsHash, err = m.finalize(h.Request); err != nil {
		return false, err
	}
	next, err := m.state.after(h)
	if err != nil {
		return false, fmt.Errorf("stopped before Commit: %w", err)
	}
	if err := m.cfg.Journal.Append(h); err != nil {
		return false, err
	}
	if err := m.cfg.Journal.Sync(); err != nil {
		return false, err
	}
	commit := func() error {
		err := m.commit()
		if err == nil {
			m.state = next
			m.publishState()
		}
		return err
	}
	if m.cfg.AroundCommit == nil {
		return true, commit()
	}
	return true, m.cfg.AroundCommit(h, commit)
}

// ProcessRequest returns the argument of ProcessProposal for a height.
func ProcessRequest(req *abci.RequestFinalizeBlock) *abci.RequestProcessProposal {
	return &abci.RequestProcessProposal{
		Txs: slices.Clone(req.Txs), ProposedLastCommit: req.DecidedLastCommit, Hash: req.Hash, Height: req.Height, Time: req.Time,
		NextValidatorsHash: req.NextValidatorsHash, ProposerAddress: req.ProposerAddress,
	}
}

func (m *Machine) process(req *abci.RequestFinalizeBlock) (accepted bool, err error) {
	res, err := m.cfg.App.ProcessProposal(ProcessRequest(req))
	if err != nil {
		return false, err
	}
	if !res.IsAccepted() && res.Status != abci.ResponseProcessProposal_REJECT {
		return false, fmt.Errorf("ProcessProposal returned the status %v; it must return ACCEPT or REJECT", res.Status)
	}
	return res.IsAccepted(), nil
}

// finalize calls FinalizeBlock, and returns the response and the hash of its deterministic results.
func (m *Machine) finalize(req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, []byte, error) {
	own := *req // the application may modify its request
	own.Txs = slices.Clone(req.Txs)
	res, err := m.cfg.App.FinalizeBlock(&own)
	if err != nil {
		return nil, nil, err
	}
	if len(res.TxResults) != len(req.Txs) || slices.Contains(res.TxResults, nil) {
		return nil, nil, fmt.Errorf("stopped before Commit: FinalizeBlock returned %d results for %d transactions; it must return one for each, and none may be nil",
			len(res.TxResults), len(req.Txs))
	}
	return res, types.NewResults(res.TxResults).Hash(), nil
}

func (m *Machine) commit() error {
	res, err := m.cfg.App.Commit()
	if err == nil {
		m.retain = res.RetainHeight
	}
	return err
}
