package simulation

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
)

// The kinds of transaction. Any other kind is only recorded.
const (
	txPut     = "put"
	txFail    = "fail"    // its result has a code
	txRefused = "refused" // by CheckTx
	txExpires = "expires" // CheckTx refuses it after the height N
	txPoison  = "poison"  // ProcessProposal rejects it
	txFickle  = "fickle"  // ProcessProposal rejects it in half of all states
	txPower   = "power"   // the machine N gets the power M
	txBytes   = "bytes"   // sets max_bytes to N
	txLarge   = "large"   // needs more parts than a proposer keeps in flight
	txStamp   = "stamp"   // PrepareProposal was called for the height N and the time M
)

// The defects by which an application diverges.
const (
	otherVerdict = iota + 1
	otherResult
)

// tx is a transaction. Its ID makes it unique.
type tx struct {
	Kind string
	ID   int
	N, M int64
}

func (t tx) bytes() []byte {
	b := fmt.Appendf(nil, "%s %d %d %d", t.Kind, t.ID, t.N, t.M)
	if t.Kind == txLarge {
		b = append(b, bytes.Repeat([]byte{' '}, 17*opBytes)...)
	}
	return b
}

func parseTx(b []byte) (t tx) {
	_, _ = fmt.Sscan(string(b[:min(len(b), 64)]), &t.Kind, &t.ID, &t.N, &t.M) // anything else is a transaction without effect
	return t
}

// state is the application after a height. Nothing that it points to is modified.
type state struct {
	Height   int64
	Hash     []byte          // covers all requests so far
	Powers   map[int64]int64 // by machine; nil before InitChain
	Executed [][2]int64      // the ID and the height of each transaction
}

// snapshot is one of the application's own snapshots.
type snapshot struct {
	abci.Snapshot
	chunks [][]byte
	listed time.Time
}

// app is an ABCI application with its disk. It never sleeps, because virtual time stands still while a goroutine waits
// for a mutex.
type app struct {
	abci.BaseApplication
	m *machine

	mu        sync.Mutex
	disk      state
	snapshots []snapshot // on the disk
	state     state      // as of the last Commit
	pending   state      // as of the last FinalizeBlock
	offer     *abci.RequestOfferSnapshot
	received  []byte
}

const snapshotsKept = 4

// restart loses all that is not on the disk.
func (a *app) restart() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.disk.Height > 0 && a.disk.Height < a.state.Height {
		a.m.c.reach(reachBelowCommit)
	}
	a.state = a.disk
	a.snapshots = slices.DeleteFunc(a.snapshots, func(s snapshot) bool { return a.m.c.persistEvery == 0 || time.Now().Before(s.listed) })
}

func (a *app) committed() state {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

// appHash returns the hash that the application reports. An empty one may be nil or not, which must not matter.
func (a *app) appHash(s state) []byte {
	if a.m.c.emptyHash {
		return s.Hash[:0]
	}
	return s.Hash
}

func (a *app) Info(context.Context, *abci.RequestInfo) (*abci.ResponseInfo, error) {
	s := a.committed()
	return &abci.ResponseInfo{LastBlockHeight: s.Height, LastBlockAppHash: a.appHash(s)}, nil
}

func (a *app) InitChain(_ context.Context, req *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state = state{Hash: []byte(req.ChainId), Powers: map[int64]int64{}}
	res := &abci.ResponseInitChain{AppHash: a.appHash(a.state)}
	for i := range int64(founders) {
		a.state.Powers[i] = power
		res.Validators = append(res.Validators, a.update(i, power))
	}
	return res, nil
}

func (a *app) update(machine, power int64) abci.ValidatorUpdate {
	key := a.m.c.machines[machine].key.Public()
	return abci.Ed25519ValidatorUpdate(key[:], power)
}

func (a *app) CheckTx(_ context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	if t := parseTx(req.Tx); t.Kind == txRefused || t.Kind == txExpires && a.committed().Height > t.N {
		return &abci.ResponseCheckTx{Code: 1}, nil
	}
	return &abci.ResponseCheckTx{}, nil
}

// PrepareProposal is not deterministic: some replicas reverse the order. It binds the proposal to its height and time.
func (a *app) PrepareProposal(_ context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	txs := slices.Clone(req.Txs)
	if a.m.id%2 == 1 {
		slices.Reverse(txs)
	}
	stamped := append(txs, tx{txStamp, 0, req.Height, req.Time.UnixNano()}.bytes())
	if types.ToTxs(stamped).Validate(req.MaxTxBytes) == nil {
		txs = stamped
	}
	return &abci.ResponsePrepareProposal{Txs: txs}, nil
}

func (a *app) ProcessProposal(_ context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	rejects := false
	for _, b := range req.Txs {
		t := parseTx(b)
		rejects = rejects || t.Kind == txPoison || t.Kind == txFickle && a.committed().Hash[0]%2 == 1
		if t.Kind == txStamp && (t.N != req.Height || t.M != req.Time.UnixNano()) {
			a.m.c.reach(reachMoved)
			if a.m.process.Load().adapter.View().TakesTurns {
				a.m.c.fail("%v gets the proposal with %q at height %d and time %d", a.m, b, req.Height, req.Time.UnixNano())
			}
		}
	}
	if rejects != (a.m.defect.Load() == otherVerdict) {
		return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_REJECT}, nil
	}
	return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_ACCEPT}, nil
}

func (a *app) FinalizeBlock(_ context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	encoded, err := req.Marshal()
	if err != nil {
		return nil, err
	}
	hash := sha256.Sum256(append(encoded, a.state.Hash...))
	a.m.agree(fmt.Sprint("the history up to height ", req.Height), hash)
	next := state{req.Height, hash[:], maps.Clone(a.state.Powers), slices.Clip(a.state.Executed)}
	res := &abci.ResponseFinalizeBlock{AppHash: a.appHash(next), Events: []abci.Event{{Type: a.m.String()}}}
	for _, b := range req.Txs {
		t, result := parseTx(b), &abci.ExecTxResult{Data: hash[:4], Log: time.Now().String(), Events: res.Events}
		if a.m.defect.Load() == otherResult {
			result.Data = nil
		}
		switch t.Kind {
		case txFail:
			result.Code = 1
		case txPower:
			next.setPower(t.N, t.M)
		case txBytes:
			res.ConsensusParamUpdates = &cmtproto.ConsensusParams{Block: &cmtproto.BlockParams{MaxBytes: t.N, MaxGas: -1}}
			a.m.c.reach(reachParams)
		}
		next.Executed, res.TxResults = append(next.Executed, [2]int64{int64(t.ID), req.Height}), append(res.TxResults, result)
	}
	for i := range int64(len(a.m.c.machines)) {
		if next.Powers[i] != a.state.Powers[i] {
			res.ValidatorUpdates = append(res.ValidatorUpdates, a.update(i, next.Powers[i]))
		}
	}
	a.pending = next
	return res, nil
}

// setPower keeps enough validators to tolerate a fault.
func (s *state) setPower(machine, power int64) {
	if power > 0 {
		s.Powers[machine] = power
	} else if len(s.Powers) > founders {
		delete(s.Powers, machine)
	}
}

func (a *app) Commit(context.Context, *abci.RequestCommit) (*abci.ResponseCommit, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c, height := a.m.c, a.pending.Height
	a.state = a.pending
	if c.persistEvery > 0 && height%c.persistEvery == 0 {
		a.disk = a.state
	}
	if c.snapshotEvery > 0 && height%c.snapshotEvery == 0 {
		a.takeSnapshot()
	}
	switch {
	case !c.prunes:
		return &abci.ResponseCommit{}, nil
	case c.persistEvery == 0:
		return &abci.ResponseCommit{RetainHeight: height}, nil
	}
	return &abci.ResponseCommit{RetainHeight: a.disk.Height + 1}, nil
}

func (a *app) takeSnapshot() {
	b, err := json.Marshal(a.state)
	if err != nil {
		panic(err)
	}
	s := snapshot{chunks: slices.Collect(slices.Chunk(b, len(b)/3+1)), listed: time.Now().Add(a.m.c.listDelay)}
	s.Snapshot = abci.Snapshot{Height: uint64(a.state.Height), Format: 1, Chunks: uint32(len(s.chunks)), Hash: a.state.Hash}
	a.snapshots = append(slices.DeleteFunc(a.snapshots, func(old snapshot) bool { return old.Height >= s.Height }), s)
	a.snapshots = a.snapshots[max(0, len(a.snapshots)-snapshotsKept):]
}

func (a *app) ListSnapshots(context.Context, *abci.RequestListSnapshots) (*abci.ResponseListSnapshots, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	res := new(abci.ResponseListSnapshots)
	for _, s := range a.snapshots {
		if time.Now().Before(s.listed) {
			a.m.c.reach(reachListedLate)
		} else {
			res.Snapshots = append(res.Snapshots, &s.Snapshot)
		}
	}
	return res, nil
}

func (a *app) LoadSnapshotChunk(_ context.Context, req *abci.RequestLoadSnapshotChunk) (*abci.ResponseLoadSnapshotChunk, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.snapshots {
		if s.Height == req.Height {
			return &abci.ResponseLoadSnapshotChunk{Chunk: s.chunks[req.Chunk]}, nil
		}
	}
	return &abci.ResponseLoadSnapshotChunk{}, nil
}

func (a *app) OfferSnapshot(_ context.Context, req *abci.RequestOfferSnapshot) (*abci.ResponseOfferSnapshot, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.state.Height != 0 {
		a.m.c.fail("%v is offered a snapshot at height %d", a.m, a.state.Height)
	}
	a.offer, a.received = req, nil
	return &abci.ResponseOfferSnapshot{Result: abci.ResponseOfferSnapshot_ACCEPT}, nil
}

// ApplySnapshotChunk stores the state at once only if Commit does.
func (a *app) ApplySnapshotChunk(_ context.Context, req *abci.RequestApplySnapshotChunk) (*abci.ResponseApplySnapshotChunk, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.received = append(a.received, req.Chunk...)
	if req.Index+1 == a.offer.Snapshot.Chunks {
		var s state
		if err := json.Unmarshal(a.received, &s); err != nil || !bytes.Equal(a.appHash(s), a.offer.AppHash) {
			return &abci.ResponseApplySnapshotChunk{Result: abci.ResponseApplySnapshotChunk_REJECT_SNAPSHOT}, err
		}
		a.state = s
		if a.m.c.persistEvery == 1 {
			a.disk = s
		}
		a.takeSnapshot()
	}
	return &abci.ResponseApplySnapshotChunk{Result: abci.ResponseApplySnapshotChunk_ACCEPT}, nil
}
