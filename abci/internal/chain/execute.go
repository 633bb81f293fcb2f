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
	"github.com/twothirds-bft/twothirds/pbft"
)

// Execute implements pbft.Application. It stops the replica if the application or the journal fails.
func (m *Machine) Execute(b *pbft.Block) [][]byte {
	results, err := m.execute(b)
	if err != nil {
		if p := (*appconn.PanicError)(nil); errors.As(err, &p) {
			m.cfg.Logger.Error("the application panicked", "panic", p.Value, "stack", string(p.Stack))
		}
		b.Abort(err)
	}
	return results
}

func (m *Machine) execute(b *pbft.Block) ([][]byte, error) {
	if err := m.locked(m.catchUp); err != nil {
		return nil, err
	}
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		if m.clock.Tick(op) {
			m.awaitNextSecond()
			continue
		}
		if sig, ok := parseSignature(op.Data); ok {
			m.noteSignature(op, sig)
			continue
		}
		err := m.locked(func() error {
			outcome, err := m.executeProposal(op, journal.Position{Seq: b.Seq, Op: i})
			results[i] = outcome.encode()
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return results, m.locked(func() error {
		if err := m.checkRecalled(b.Seq); err != nil {
			return err
		}
		m.seq = b.Seq
		return m.cfg.Journal.PutMeta(b.Seq, b.Meta(results))
	})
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

// executeProposal decides whether an operation becomes the next height, and executes that.
func (m *Machine) executeProposal(op pbft.Op, at journal.Position) (Outcome, error) {
	if m.state.Current.Power(op.Client) == 0 {
		return Outcome{Verdict: NotValidator}, nil
	}
	p, ok := ParseProposal(bytes.Clone(op.Data)) // the application may keep the transactions
	switch {
	case !ok:
		return Outcome{Verdict: Malformed}, nil
	case p.size() > m.maxTxBytes():
		return Outcome{Verdict: TooLarge}, nil
	case p.Only != 0 && p.Only != m.state.nextHeight(m.cfg.Genesis):
		return Outcome{Verdict: Superseded}, nil
	}
	h := m.state.propose(m.cfg.Genesis, op.Client, p.Txs, m.clock.Now())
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
			m.publish()
		}
		return err
	}
	if m.cfg.AroundCommit == nil {
		return true, commit()
	}
	return true, m.cfg.AroundCommit(h, commit)
}

func (m *Machine) process(req *abci.RequestFinalizeBlock) (accepted bool, err error) {
	res, err := m.cfg.App.ProcessProposal(&abci.RequestProcessProposal{
		Txs: slices.Clone(req.Txs), ProposedLastCommit: req.DecidedLastCommit, Hash: req.Hash, Height: req.Height, Time: req.Time,
		NextValidatorsHash: req.NextValidatorsHash, ProposerAddress: req.ProposerAddress,
	})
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
