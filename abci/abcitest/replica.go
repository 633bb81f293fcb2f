package abcitest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// replica is an instance of the application behind the adapter. When the application fails, its methods panic with a
// *solo.ProgramError.
type replica struct {
	config   *config
	cluster  message.Genesis
	app      *watched
	conn     *appconn.Conn
	journal  *journal.Journal
	machine  chain.Snapshotting
	genesis  *chain.Genesis
	founders *message.Members

	outcome  chain.Outcome // of the last proposal
	history  []byte        // has a field with the request of each height, also of those before the application's snapshot
	proposer *replica      // prepares proposals; it is nil until one is needed
}

var (
	_ pbft.Snapshotter = (*replica)(nil)
	_ pbft.Admitter    = (*replica)(nil)
)

func newReplica(c *config, cluster message.Genesis) (*replica, error) {
	if c.interval < 0 {
		return nil, fmt.Errorf("abcitest.SnapshotInterval is %d; pass the number of heights between the application's snapshots", c.interval)
	}
	cluster.Unsigned = false // the adapter refuses it, and the simulator sets it only if no replica would forge a request
	doc := testnet.Genesis(cluster)
	doc.GenesisTime = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	c.genesis(doc)
	genesis, err := chain.NewGenesis(doc)
	if err != nil {
		return nil, fmt.Errorf("abcitest.Genesis: %w", err)
	}
	r := &replica{config: c, cluster: cluster, genesis: genesis}
	if r.founders, err = message.NewMembers(0, cluster.Founders()); err != nil {
		return nil, err
	}
	if r.journal, err = journal.Open(new(journal.Memory)); err != nil {
		return nil, err
	}
	r.app = &watched{Application: c.begin()}
	r.conn = appconn.InProcess(r.app)
	r.machine.Machine, err = chain.Open(chain.Config{
		App: r.conn, Journal: r.journal, Genesis: genesis, Cluster: cluster, Logger: slog.New(slog.DiscardHandler), SnapshotInterval: c.snapshotInterval(),
		AroundCommit: r.record, OnOutcome: func(o chain.Outcome) { r.outcome = o },
	})
	if err == nil && r.app.height != 0 {
		err = fmt.Errorf("a new instance reports height %d in Info; each must start empty and share no database with others", r.app.height)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Close implements io.Closer.
func (r *replica) Close() (err error) {
	if r.proposer != nil {
		err = r.proposer.Close()
	}
	if c, ok := r.app.Application.(io.Closer); ok {
		err = errors.Join(err, c.Close())
	}
	return err
}

// Execute implements pbft.Application. Its results are texts, which include those of the transactions.
func (r *replica) Execute(b *pbft.Block) [][]byte {
	results := make([][]byte, len(b.Ops))
	r.execute(b.Seq) // the adapter must see the block even if all its operations are ignored
	for i, op := range b.Ops {
		op.Members = cmp.Or(op.Members, r.founders)
		results[i] = r.perform(b.Seq, op)
	}
	return results
}

func (r *replica) execute(seq message.Seq, ops ...pbft.Op) {
	defer func() {
		p := recover()
		if aborted, ok := p.(interface{ Unwrap() error }); ok {
			panic(r.blame(aborted.Unwrap(), executeAdvice))
		} else if p != nil {
			panic(p)
		}
	}()
	_, version := r.machine.Versions() // selects turns, also with an app_state that is not JSON
	r.machine.Execute(&pbft.Block{Seq: seq, Version: version, Ops: ops})
}

// Admit implements pbft.Admitter, which the adversary calls on one replica only. It makes the calls that only some
// replicas make: those of a round in which this one proposes the operation's transactions, and which decides nothing.
func (r *replica) Admit(op []byte) error {
	p, ok := parsePlan(op)
	v := r.machine.View()
	if !ok || v.Height == 0 {
		return nil
	}
	i := slices.IndexFunc(v.Turns.Voters, func(each turns.Voter) bool { return r.mayPropose(each.Key) })
	if i < 0 {
		return nil
	}
	txs := r.prepare(r, v.Turns.Voters[i].Key, slices.Concat(p.mempool, p.unchecked))
	req := r.app.prepared
	var commit abci.CommitInfo
	for _, vote := range req.LocalLastCommit.Votes {
		commit.Votes = append(commit.Votes, abci.VoteInfo{Validator: vote.Validator, BlockIdFlag: vote.BlockIdFlag})
	}
	hash := sha256.Sum256(chain.Proposal{Only: req.Height, Txs: txs}.Encode())
	res, err := r.conn.ProcessProposal(&abci.RequestProcessProposal{
		Txs: txs, ProposedLastCommit: commit, Hash: hash[:], Height: req.Height, Time: req.Time,
		NextValidatorsHash: req.NextValidatorsHash, ProposerAddress: req.ProposerAddress,
	})
	if err != nil {
		panic(r.blame(err, executeAdvice))
	}
	if !res.IsAccepted() {
		panic(incoherent(req.Height, txs))
	}
	return nil
}

// Digest implements pbft.Application.
func (r *replica) Digest() pbft.Digest { return r.machine.Digest() }

// Snapshot implements pbft.Snapshotter.
func (r *replica) Snapshot(w io.Writer) error {
	if err := r.machine.Snapshot(w); err != nil {
		panic(r.blame(err, snapshotAdvice))
	}
	_, err := w.Write(r.history)
	return err
}

// Restore implements pbft.Snapshotter.
func (r *replica) Restore(from io.Reader) error {
	if err := r.machine.Restore(from); err != nil {
		panic(r.blameRestore(err))
	}
	history, err := io.ReadAll(from)
	if r.proposer != nil && !bytes.HasPrefix(history, r.proposer.history) {
		err = errors.Join(err, r.proposer.Close())
		r.proposer = nil
	}
	r.history = history
	return err
}
