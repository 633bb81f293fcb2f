package chain_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// hashApp is an application whose state is a hash of its transactions. It rejects proposals with the transaction
// "reject", and has a snapshot of each height, in two chunks.
type hashApp struct {
	abci.BaseApplication

	height int64
	hashes map[int64][]byte
	offer  *abci.RequestOfferSnapshot

	init      abci.ResponseInitChain
	amend     func(*abci.ResponseFinalizeBlock)
	onCommit  func()
	retain    int64
	corrected time.Time // from then on it accepts "reject", unless this is zero
	halted    error     // the result of FinalizeBlock

	inits     []*abci.RequestInitChain
	prepared  *abci.RequestPrepareProposal
	processed *abci.RequestProcessProposal
	finalized *abci.RequestFinalizeBlock
}

func newHashApp() *hashApp { return &hashApp{hashes: map[int64][]byte{}} }

func (a *hashApp) Info(context.Context, *abci.RequestInfo) (*abci.ResponseInfo, error) {
	return &abci.ResponseInfo{LastBlockHeight: a.height, LastBlockAppHash: a.hashes[a.height]}, nil
}

func (a *hashApp) InitChain(_ context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	a.inits = append(a.inits, req)
	return &a.init, nil
}

func (a *hashApp) PrepareProposal(_ context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	a.prepared = req
	if len(req.Txs) > 0 && string(req.Txs[0]) == "inflate" {
		return &abci.ResponsePrepareProposal{Txs: [][]byte{make([]byte, req.MaxTxBytes)}}, nil
	}
	return &abci.ResponsePrepareProposal{Txs: req.Txs}, nil
}

func (a *hashApp) ProcessProposal(_ context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	a.processed = req
	status := abci.ResponseProcessProposal_ACCEPT
	switch string(bytes.Join(req.Txs, nil)) {
	case "reject":
		if a.corrected.IsZero() || req.Time.Before(a.corrected) {
			status = abci.ResponseProcessProposal_REJECT
		}
	case "undecided":
		status = abci.ResponseProcessProposal_UNKNOWN
	}
	return &abci.ResponseProcessProposal{Status: status}, nil
}

func (a *hashApp) FinalizeBlock(_ context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	sum := sha256.Sum256(slices.Concat(a.hashes[a.height], bytes.Join(req.Txs, nil)))
	a.finalized, a.hashes[req.Height] = req, sum[:4]
	res := &abci.ResponseFinalizeBlock{AppHash: sum[:4]}
	for _, tx := range req.Txs {
		res.TxResults = append(res.TxResults, &abci.ExecTxResult{Data: tx})
	}
	if a.amend != nil {
		a.amend(res)
	}
	return res, a.halted
}

func (a *hashApp) Commit(context.Context, *abci.RequestCommit) (*abci.ResponseCommit, error) {
	a.height = a.finalized.Height
	if a.onCommit != nil {
		a.onCommit()
	}
	return &abci.ResponseCommit{RetainHeight: a.retain}, nil
}

func (a *hashApp) ListSnapshots(context.Context, *abci.RequestListSnapshots) (*abci.ResponseListSnapshots, error) {
	res := new(abci.ResponseListSnapshots)
	for height := range a.hashes {
		res.Snapshots = append(res.Snapshots, &abci.Snapshot{Height: uint64(height), Format: 1, Chunks: 2})
	}
	return res, nil
}

func (a *hashApp) LoadSnapshotChunk(_ context.Context, req *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	return &abci.ResponseLoadSnapshotChunk{Chunk: a.hashes[int64(req.Height)][2*req.Chunk:][:2]}, nil
}

func (a *hashApp) OfferSnapshot(_ context.Context, req *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	a.offer = req
	if req.Snapshot.Format != 1 {
		return &abci.ResponseOfferSnapshot{Result: abci.ResponseOfferSnapshot_REJECT_FORMAT}, nil
	}
	return &abci.ResponseOfferSnapshot{Result: abci.ResponseOfferSnapshot_ACCEPT}, nil
}

func (a *hashApp) ApplySnapshotChunk(_ context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	a.height = int64(a.offer.Snapshot.Height)
	a.hashes[a.height] = append(a.hashes[a.height], req.Chunk...)
	return &abci.ResponseApplySnapshotChunk{Result: abci.ResponseApplySnapshotChunk_ACCEPT}, nil
}

// keys are those of the four founders, who have the power 100 each, and of two others.
var keys = func() (all []message.PublicKey) {
	for i := range 6 {
		k, _ := crypto.Generate(bytes.NewReader(bytes.Repeat([]byte{byte(i + 1)}, 32)))
		all = append(all, k.Public())
	}
	return all
}()

var genesisTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func power(i int, power int64) abci.ValidatorUpdate {
	return abci.Ed25519ValidatorUpdate(keys[i][:], power)
}

// rig is a machine that a test drives in place of the engine. Its fields may be changed before open.
type rig struct {
	*chain.Machine

	t     testing.TB
	app   *hashApp
	doc   *types.GenesisDoc
	store *journal.Memory
	cfg   chain.Config
	seq   message.Seq

	turns   bool // the genesis selects them
	version uint32
	log     [][]pbft.Op
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, app: newHashApp(), store: new(journal.Memory)}
	r.cfg = chain.Config{Cluster: message.Genesis{Name: "test", Interval: 16}, Logger: slog.New(slog.DiscardHandler), Self: keys[0], SnapshotInterval: 3}
	r.doc = &types.GenesisDoc{GenesisTime: genesisTime, ChainID: "test", ConsensusParams: types.DefaultConsensusParams(), AppState: []byte(`{"a": 1}`)}
	r.doc.ConsensusParams.Block.MaxBytes = 1 << 20
	for i, key := range keys[:4] {
		r.cfg.Cluster.Members = append(r.cfg.Cluster.Members, message.Member{ID: message.ReplicaID(i), Key: key, Power: 100})
		r.doc.Validators = append(r.doc.Validators, types.GenesisValidator{PubKey: ed25519.PubKey(key[:]), Power: 100})
	}
	return r
}

// tryOpen starts the machine, or starts it again.
func (r *rig) tryOpen() (err error) {
	if r.cfg.Journal != nil {
		require.NoError(r.t, r.cfg.Journal.Close())
	}
	r.cfg.Journal, err = journal.Open(r.store)
	require.NoError(r.t, err)
	if r.cfg.Genesis, err = chain.NewGenesis(r.doc); err != nil {
		return err
	}
	if r.turns {
		r.cfg.Genesis, err = r.cfg.Genesis.WithTurns()
		require.NoError(r.t, err)
	}
	r.cfg.App = appconn.InProcess(r.app)
	r.Machine, err = chain.Open(r.cfg)
	return err
}

func (r *rig) open() *rig {
	require.NoError(r.t, r.tryOpen())
	return r
}

// try executes a block, and returns the error with which the machine aborts it.
func (r *rig) try(ops ...pbft.Op) (outcomes []chain.Outcome, err error) {
	defer func() {
		if p := recover(); p != nil {
			if reflect.TypeOf(p).Name() != "Aborted" {
				panic(p)
			}
			err = reflect.ValueOf(p).FieldByName("Cause").Interface().(error)
		}
	}()
	_, members, err := r.cfg.Cluster.Cluster()
	require.NoError(r.t, err)
	for i := range ops {
		ops[i].Members = cmp.Or(ops[i].Members, members)
	}
	r.seq, r.log = r.seq+1, append(r.log, ops)
	for _, result := range r.Execute(&pbft.Block{Seq: r.seq, Ops: ops, Version: r.version}) {
		outcomes = append(outcomes, chain.ParseOutcome(result))
	}
	return outcomes, nil
}

func (r *rig) block(ops ...pbft.Op) []chain.Outcome {
	r.t.Helper()
	outcomes, err := r.try(ops...)
	require.NoError(r.t, err)
	return outcomes
}

func txsOf(txs ...string) (all [][]byte) {
	for _, tx := range txs {
		all = append(all, []byte(tx))
	}
	return all
}

func proposal(by int, txs ...string) pbft.Op {
	return pbft.Op{Client: keys[by], Data: chain.Proposal{Txs: txsOf(txs...)}.Encode()}
}

// heights executes one height for each transaction.
func (r *rig) heights(txs ...string) *rig {
	r.t.Helper()
	for _, tx := range txs {
		require.Equal(r.t, chain.Accepted, r.block(proposal(0, tx))[0].Verdict)
	}
	return r
}

// update executes a height that returns validator updates.
func (r *rig) update(updates ...abci.ValidatorUpdate) {
	r.app.amend = func(res *abci.ResponseFinalizeBlock) { res.ValidatorUpdates = updates }
	r.heights("update")
	r.app.amend = nil
}

// agree sets the agreed time to some time after the genesis.
func (r *rig) agree(after time.Duration) {
	reading := agreed.Reading(genesisTime.Add(after))
	r.block(pbft.Op{Client: keys[0], Data: reading}, pbft.Op{Client: keys[1], Data: reading})
}

func (r *rig) checkpoint() {
	seq, err := r.Applied()
	require.NoError(r.t, err)
	require.Equal(r.t, r.seq, seq)
}

func (r *rig) snapshot() []byte {
	var b bytes.Buffer
	require.NoError(r.t, r.Application().(pbft.Snapshotter).Snapshot(&b))
	return b.Bytes()
}

func (r *rig) restore(snapshot []byte) error {
	return r.Application().(pbft.Snapshotter).Restore(bytes.NewReader(snapshot))
}

// refuses requires a start to fail, and to fail again if a supervisor repeats it (spec R7). A start opens the machine
// and calls step. refuses returns the first error.
func (r *rig) refuses(step func(*rig) error) (first error) {
	r.t.Helper()
	seq := r.seq
	for range 2 {
		r.seq = seq
		err := r.tryOpen()
		if err == nil {
			err = step(r)
		}
		require.Error(r.t, err, "the error of an earlier start: %v", first)
		first = cmp.Or(first, err)
	}
	return first
}

func (r *rig) refusesSnapshot(snapshot []byte) error {
	r.t.Helper()
	return r.refuses(func(r *rig) error { return r.restore(snapshot) })
}

// says checks an error's text against a regular expression.
func says(t *testing.T, err error, pattern string) {
	t.Helper()
	require.Error(t, err, pattern)
	require.Regexp(t, pattern, err.Error())
}
