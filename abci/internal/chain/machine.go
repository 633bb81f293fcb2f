// Package chain turns the engine's ordered operations into the heights of an ABCI application.
//
// Validators submit proposals in their turns (turns.go). Each replica executes one by calling ProcessProposal, and if
// the application accepts it, FinalizeBlock and Commit (execute.go). The replicated state is a pure function of those
// heights (state.go). A journal lets the replica recover the application after a crash (recover.go), and a snapshot
// consists of the application's own snapshot and the heights after it (snapshot.go).
//
// The package starts no goroutine.
package chain

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config configures a Machine. The fields up to Logger are required.
type Config struct {
	App     *appconn.Conn
	Journal *journal.Journal
	Genesis *Genesis
	Cluster message.Genesis
	Logger  *slog.Logger

	// Self is the replica's key. Operations that arrive from any other client are not admitted.
	Self message.PublicKey
	// SnapshotInterval is the number of heights between the application's snapshots, or 0 if it makes none.
	SnapshotInterval int64
	// Again is the engine's recovery generation.
	Again uint64
	// Peers has the heights between the journal and a snapshot. Without it, Snapshotting.Query must not be called.
	Peers Peers
	// AroundCommit lets the mempool pause while a new height is committed. It must call commit and return its error.
	AroundCommit func(h *journal.Height, commit func() error) error
	// OnSignature gets each signature for a change of members that a voter has ordered. It has not been verified.
	OnSignature func(voter message.PublicKey, sig []byte)
	// OnOutcome gets the outcome of each proposal that was made in a turn.
	OnOutcome func(Outcome)
	// Stopped is closed when the replica stops. That ends a replay, which may otherwise take hours.
	Stopped <-chan struct{}
}

// Machine is the pbft.Application that drives an ABCI application. View, Prepare, Query and Info are safe for
// concurrent use, also with the engine's calls.
type Machine struct {
	cfg             Config
	cluster         message.Digest
	generation      uint64
	view, confirmed atomic.Pointer[View]
	ledger          ledger

	// mu is held from ProcessProposal to Commit, so that other calls of the application come between heights. It guards
	// the fields below.
	mu       sync.Mutex
	seq      message.Seq // the last block
	state    State
	clock    *agreed.Time
	turns    *turns.Schedule // nil while the chain takes no turns
	stray    turns.Schedule  // collects reports while turns is nil; it is not replicated
	own      Own
	previous message.Digest // of the state before the last proposal, or zero after a start
	rejected bool           // the application has rejected a proposal since the state was saved
	digested struct {       // caches stateDigest
		key    string
		digest message.Digest
	}
	caughtUp bool  // the application has been brought to the journal's last height
	failed   error // the application may be in the middle of a height, and is not called any more
	retain   int64 // the application's last retain_height
	saved    struct {
		seq    message.Seq
		height int64
	}

	pinned  atomic.Int64 // the first height that the snapshot being written needs, or 0
	queries sync.Mutex   // lets only one query at a time compete with execution for mu
}

// Open returns a machine with the state that the journal has saved last. It calls only Info.
func Open(cfg Config) (*Machine, error) {
	if cfg.Cluster.Unsigned {
		return nil, errors.New("genesis.toml sets unsigned, so a primary could propose in the name of any validator; create a cluster without that setting")
	}
	if v := cfg.Genesis.validators; v != nil {
		if err := checkFounders(v, cfg.Cluster.Founders()); err != nil {
			return nil, err
		}
	}
	clock, err := agreed.New(cfg.Cluster)
	if err != nil {
		return nil, err
	}
	cluster, _, err := cfg.Cluster.Cluster()
	if err != nil {
		return nil, err
	}
	m := &Machine{cfg: cfg, clock: clock, cluster: cluster, generation: generation(cluster, cfg.Again), ledger: newLedger()}
	if cfg.Genesis.Turns {
		if !m.fitsTurns() {
			return nil, fmt.Errorf("op_bytes in genesis.toml is %d, but turns need at least %d; create a cluster with a larger value", cfg.Cluster.Limits().OpBytes, turns.ReportBytes)
		}
		m.turns = new(turns.Schedule)
	}
	replace(&m.confirmed, View{})
	m.awaitNextSecond()
	if err := m.load(); err != nil {
		return nil, err
	}
	m.publish()
	return m, nil
}

// Application returns the machine for pbft.Config. It is a pbft.Freezer only if there is a snapshot interval.
func (m *Machine) Application() pbft.Application {
	if m.cfg.SnapshotInterval > 0 {
		return Snapshotting{m}
	}
	return m
}

// MissingFile lets the replica report a journal that has been deleted or replaced.
func (m *Machine) MissingFile() string { return m.cfg.Journal.Missing() }

// Cluster returns the id of the cluster.
func (m *Machine) Cluster() message.Digest { return m.cluster }

// Clock returns the agreed time, which the caller must start.
func (m *Machine) Clock() *agreed.Time { return m.clock }

// maxTxBytes returns the smaller of the engine's limit and the application's.
func (m *Machine) maxTxBytes() int64 {
	capacity := m.cfg.Cluster.Limits().OpBytes
	if m.turns != nil {
		capacity = turns.Capacity(capacity)
	}
	limit := int64(capacity - proposalOverhead)
	if block := m.state.Params.Block.MaxBytes; block > 0 { // CometBFT leaves this much for transactions
		limit = min(limit, block-types.MaxOverheadForBlock-types.MaxHeaderBytes-types.MaxCommitBytes(len(m.state.Current.List())))
	}
	return max(limit, 0)
}

// AdmitClient implements pbft.ClientAdmitter. Only validators have operations to submit, and each does so itself.
func (m *Machine) AdmitClient(client message.PublicKey, _ []byte) error {
	if client != m.cfg.Self {
		return errors.New("this cluster runs an ABCI application; send transactions to its JSON-RPC address")
	}
	return nil
}

// ErrNotReady says that the application cannot be called yet.
var ErrNotReady = errors.New("the replica is not ready: it is recovering, has failed, or waits for a quorum to begin the chain")

// betweenHeights calls f while the application has no height in progress.
func (m *Machine) betweenHeights(f func() error) error {
	if !m.View().Ready { // recovery may hold mu for long
		return ErrNotReady
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failed != nil {
		return ErrNotReady
	}
	return f()
}

// Query calls the application's Query between two heights.
func (m *Machine) Query(req *abci.RequestQuery) (res *abci.ResponseQuery, err error) {
	m.queries.Lock()
	defer m.queries.Unlock()
	err = m.betweenHeights(func() (err error) { res, err = m.cfg.App.Query(req); return err })
	return res, err
}

// Info calls the application's Info between two heights.
func (m *Machine) Info() (res *abci.ResponseInfo, err error) {
	m.queries.Lock()
	defer m.queries.Unlock()
	err = m.betweenHeights(func() (err error) { res, err = m.cfg.App.Info(); return err })
	return res, err
}

// Prepare calls PrepareProposal in the name of a validator. It returns the height that it has named, and the
// transactions to propose. It leaves out the last of txs if the limit has fallen since the caller chose them. The error
// is ErrNotReady if the validator's turn has ended.
func (m *Machine) Prepare(proposer message.PublicKey, txs [][]byte) (height int64, prepared [][]byte, err error) {
	return m.PrepareOn(m.cfg.App, proposer, txs)
}

// PrepareOn is like Prepare, for any instance of the application that has executed the same heights.
func (m *Machine) PrepareOn(app *appconn.Conn, proposer message.PublicKey, txs [][]byte) (height int64, prepared [][]byte, err error) {
	err = m.betweenHeights(func() error {
		if m.turns != nil && !m.turns.Lets(proposer) {
			return ErrNotReady
		}
		limit := m.maxTxBytes()
		for size := (Proposal{Txs: txs}).size(); size > limit; txs = txs[:len(txs)-1] {
			size -= Size(txs[len(txs)-1])
		}
		next := m.state.propose(m.cfg.Genesis, proposer, nil, m.nextTime()).Request
		req := &abci.RequestPrepareProposal{
			MaxTxBytes: limit, Txs: txs, Height: next.Height, Time: next.Time, NextValidatorsHash: next.NextValidatorsHash, ProposerAddress: next.ProposerAddress,
		}
		for _, v := range next.DecidedLastCommit.Votes {
			req.LocalLastCommit.Votes = append(req.LocalLastCommit.Votes, abci.ExtendedVoteInfo{Validator: v.Validator, BlockIdFlag: v.BlockIdFlag})
		}
		res, err := app.PrepareProposal(req)
		if err != nil {
			return err
		}
		if size := (Proposal{Txs: res.Txs}).size(); size > limit || len(res.Txs) > TxsMax {
			return fmt.Errorf("PrepareProposal returned %d transactions of %d bytes, but a height has at most %d transactions of max_tx_bytes = %d; fix the application",
				len(res.Txs), size, TxsMax, limit)
		}
		height, prepared = next.Height, res.Txs
		return nil
	})
	return height, prepared, err
}

// awaitNextSecond makes the members report their clocks once a second, so that the agreed time stays recent.
func (m *Machine) awaitNextSecond() { m.clock.Reached(m.clock.Now().Add(time.Second)) }
