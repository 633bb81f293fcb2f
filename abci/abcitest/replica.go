package abcitest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// replica is an instance of the application behind the adapter. When the application fails, its methods panic with a
// *solo.ProgramError.
type replica struct {
	app      *watched
	conn     *appconn.Conn
	journal  *journal.Journal
	machine  chain.Snapshotting
	genesis  *chain.Genesis
	founders []message.Member

	snapshots bool // the application makes its own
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
	r := &replica{genesis: genesis, founders: cluster.Founders(), snapshots: c.interval > 0}
	if r.journal, err = journal.Open(new(journal.Memory)); err != nil {
		return nil, err
	}
	r.app = &watched{Application: c.begin()}
	r.conn = appconn.InProcess(r.app)
	r.machine.Machine, err = chain.Open(chain.Config{
		App: r.conn, Journal: r.journal, Genesis: genesis, Cluster: cluster, Logger: slog.New(slog.DiscardHandler), SnapshotInterval: c.snapshotInterval(),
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
func (r *replica) Close() error {
	if c, ok := r.app.Application.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// Execute implements pbft.Application. Its results are texts, which include those of the transactions.
func (r *replica) Execute(b *pbft.Block) [][]byte {
	results := make([][]byte, len(b.Ops))
	if len(b.Ops) == 0 {
		r.execute(b.Seq)
	}
	for i, op := range b.Ops {
		if d, ok := parseWait(op.Data); ok {
			results[i] = r.wait(b.Seq, op.Members, d)
			continue
		}
		if txs, ok := parseUnprepared(op.Data); ok {
			op.Data = chain.Proposal{Txs: txs}.Encode()
		}
		results[i] = r.describeOutcome(r.execute(b.Seq, op)[0])
	}
	return results
}

func (r *replica) execute(seq message.Seq, ops ...pbft.Op) [][]byte {
	defer func() {
		p := recover()
		if aborted, ok := p.(interface{ Unwrap() error }); ok {
			panic(r.blame(aborted.Unwrap(), executeAdvice))
		} else if p != nil {
			panic(p)
		}
	}()
	return r.machine.Execute(&pbft.Block{Seq: seq, Ops: ops})
}

// wait has all members report a time that is d after the agreed one.
func (r *replica) wait(seq message.Seq, members *message.Members, d time.Duration) []byte {
	from, list := r.machine.Clock().Now(), r.founders
	if from.Before(r.genesis.Doc.GenesisTime) {
		from = r.genesis.Doc.GenesisTime
	}
	if members != nil {
		list = members.List()
	}
	var readings []pbft.Op
	for _, m := range list {
		readings = append(readings, pbft.Op{Client: m.Key, Data: agreed.Reading(from.Add(d)), Members: members})
	}
	r.execute(seq, readings...)
	return r.machine.Clock().Now().AppendFormat([]byte("the time is "), time.RFC3339Nano)
}

// Admit implements pbft.Admitter, which the adversary calls on one replica only. It makes the calls that only some
// replicas make: those of a round in which this one proposes the operation's transactions, and which decides nothing.
func (r *replica) Admit(op []byte) error {
	txs, ok := parseUnprepared(op)
	if p, is := chain.ParseProposal(op); is {
		txs, ok = p.Txs, true
	}
	v := r.machine.View()
	if !ok || v.Height == 0 {
		return nil
	}
	txs = r.prepare(v.Current.List()[0].Key, txs)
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

// prepare returns what PrepareProposal makes of the transactions that pass CheckTx.
func (r *replica) prepare(proposer message.PublicKey, txs [][]byte) [][]byte {
	var valid [][]byte
	for i, checked := range r.conn.CheckTxs(txs, abci.CheckTxType_New) {
		if checked.Err != nil {
			panic(r.blame(checked.Err, checkAdvice))
		}
		if checked.Response.IsOK() {
			valid = append(valid, txs[i])
		}
	}
	_, prepared, err := r.machine.Prepare(proposer, valid)
	if err != nil {
		panic(r.blame(err, prepareAdvice))
	}
	return prepared
}

// Digest implements pbft.Application.
func (r *replica) Digest() pbft.Digest { return r.machine.Digest() }

// Snapshot implements pbft.Snapshotter.
func (r *replica) Snapshot(w io.Writer) error {
	if err := r.machine.Snapshot(w); err != nil {
		panic(r.blame(err, snapshotAdvice))
	}
	return nil
}

// Restore implements pbft.Snapshotter.
func (r *replica) Restore(from io.Reader) error {
	if err := r.machine.Restore(from); err != nil {
		panic(r.blameRestore(err))
	}
	return nil
}
