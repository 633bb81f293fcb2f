package mempool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// rig is a mempool with a scripted application and chain. The chain is at height 1.
type rig struct {
	abci.BaseApplication
	*Pool

	t     *testing.T
	chain atomic.Pointer[chain.View]
	stop  func() // ends the goroutines
	ctx   context.Context
	wg    sync.WaitGroup

	lock      sync.Mutex
	held      error
	invalid   map[string]bool // CheckTx refuses these
	checked   map[string]bool // since the last Commit; a second check fails, as with sequence numbers
	calls     []string        // of CheckTx and Commit
	proposals []string
	log       bytes.Buffer
}

func run(t *testing.T, cfg Config, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, invalid: map[string]bool{}, checked: map[string]bool{}}
		r.chain.Store(&chain.View{})
		r.change(func(v *chain.View) { v.Height, v.Ready, v.MaxTxBytes, v.Params.Block.MaxGas = 1, true, 1000, -1 })
		cfg.Hold = func() error { return locked(r, &r.held) }
		r.Pool = New(cfg, appconn.InProcess(r), r.chain.Load)
		ctx, cancel := context.WithCancel(t.Context())
		r.ctx, r.stop = ctx, func() { cancel(); r.wg.Wait() }
		defer r.stop()
		r.wg.Go(func() { r.Run(ctx) })
		test(r)
	})
}

// locked reads a field of the rig.
func locked[T any](r *rig, field *T) T {
	r.lock.Lock()
	defer r.lock.Unlock()
	return *field
}

func (r *rig) set(f func()) {
	r.lock.Lock()
	defer r.lock.Unlock()
	f()
}

func (r *rig) change(f func(*chain.View)) {
	v := *r.chain.Load()
	f(&v)
	r.chain.Store(&v)
}

// CheckTx wants one unit of gas for each byte.
func (r *rig) CheckTx(_ context.Context, req *abci.RequestCheckTx) (*abci.ResponseCheckTx, error) {
	if string(req.Tx) == "slow" {
		time.Sleep(time.Second)
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	tx := string(req.Tx)
	r.calls = append(r.calls, fmt.Sprint(req.Type, " ", tx))
	switch {
	case tx == "error":
		return nil, errors.New("the database is gone")
	case r.invalid[tx] || r.checked[tx]:
		return &abci.ResponseCheckTx{Code: 7, Log: "wrong sequence"}, nil
	}
	r.checked[tx] = true
	return &abci.ResponseCheckTx{GasWanted: int64(len(tx))}, nil
}

// commit commits a height, in which the transactions that begin with "fail" fail.
func (r *rig) commit(txs ...string) int64 {
	h := &journal.Height{Request: &abci.RequestFinalizeBlock{Height: r.chain.Load().Height + 1}, Response: new(abci.ResponseFinalizeBlock), TxHashes: journal.HashAll(raw(txs...))}
	for _, tx := range txs {
		result := &abci.ExecTxResult{Data: []byte(tx)}
		if strings.HasPrefix(tx, "fail") {
			result.Code = 1
		}
		h.Response.TxResults = append(h.Response.TxResults, result)
	}
	_ = r.AroundCommit(h, func() error {
		r.set(func() { r.calls, r.checked = append(r.calls, "COMMIT"), map[string]bool{} })
		r.change(func(v *chain.View) { v.Height++ })
		return nil
	})
	return h.Request.Height
}

func raw(txs ...string) (all [][]byte) {
	for _, tx := range txs {
		all = append(all, []byte(tx))
	}
	return all
}

// add adds transactions one after the other.
func (r *rig) add(txs ...string) (added []*Tx) {
	for _, tx := range raw(txs...) {
		t, err := r.Add(r.ctx, tx)
		require.NoError(r.t, err)
		added = append(added, t)
		synctest.Wait()
	}
	return added
}

// checkErr adds a transaction and returns the error of Add or Checked.
func (r *rig) checkErr(tx string) error {
	t, err := r.Add(r.ctx, []byte(tx))
	if err == nil {
		_, err = t.Checked(r.ctx)
	}
	return err
}

// wait returns the outcome of a transaction, or ErrUnknown and context.DeadlineExceeded after a minute.
func (r *rig) wait(t *Tx) (*Executed, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return t.Wait(ctx)
}

func (r *rig) executed(txs ...*Tx) {
	r.t.Helper()
	for _, t := range txs {
		e, err := r.wait(t)
		require.NoError(r.t, err, "%s", t.bytes)
		require.Equal(r.t, t.bytes, e.Result.Data)
	}
}

func (r *rig) fails(t *Tx, kind error, text string) {
	r.t.Helper()
	_, err := r.wait(t)
	require.ErrorIs(r.t, err, kind)
	require.ErrorContains(r.t, err, text)
	require.Equal(r.t, errors.Is(kind, ErrUnknown), errors.Is(err, ErrUnknown))
}

// script says how the application and the cluster treat proposals. By default they accept them as they are.
type script struct {
	prepare func(txs []string) []string
	order   func(txs []string) (chain.Verdict, error)
	empty   time.Duration
}

func (r *rig) Write(b []byte) (int, error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	return r.log.Write(b)
}

func (r *rig) logged() string {
	r.lock.Lock()
	defer r.lock.Unlock()
	return r.log.String()
}

// propose starts the proposer. Ordering takes a millisecond.
func (r *rig) propose(s script) {
	text := func(txs [][]byte) []string { return strings.Fields(string(bytes.Join(txs, []byte(" ")))) }
	x := &Proposer{Pool: r.Pool, EmptyInterval: s.empty}
	x.Logger = slog.New(slog.NewTextHandler(r, nil))
	x.Prepare = func(txs [][]byte) (int64, [][]byte, error) {
		if s.prepare != nil {
			txs = raw(s.prepare(text(txs))...)
		}
		return r.chain.Load().Height + 1, txs, nil
	}
	x.Submit = func(_ context.Context, op []byte) ([]byte, error) {
		p, _ := chain.ParseProposal(op)
		txs := text(p.Txs)
		noted := slices.Clone(txs)
		if p.Only != 0 {
			noted = append(noted, fmt.Sprint("@", p.Only))
		}
		r.set(func() { r.proposals = append(r.proposals, strings.Join(noted, " ")) })
		time.Sleep(time.Millisecond)
		if s.order != nil {
			if verdict, err := s.order(txs); err != nil {
				return nil, err
			} else if verdict != chain.Accepted {
				return []byte{byte(verdict)}, nil
			}
		}
		return []byte{byte(chain.Accepted), byte(r.commit(txs...))}, nil
	}
	r.wg.Go(func() {
		if err := x.Run(r.ctx); err != nil {
			r.t.Error(err)
		}
	})
}

func (r *rig) proposed(want ...string) {
	r.t.Helper()
	synctest.Wait()
	require.Equal(r.t, want, locked(r, &r.proposals))
}

func TestLimits(t *testing.T) {
	run(t, Config{TxsMax: 3, BytesMax: 10}, func(r *rig) {
		r.add("aaaa", "bbbb")
		require.ErrorIs(t, r.checkErr("ccc"), ErrFull)
		require.NoError(t, r.checkErr("c"))
		require.ErrorContains(t, r.checkErr("d"), "mempool is full: 3 transactions (limit 3) of 9 bytes (limit 10)")
		require.Equal(t, []string{"NEW aaaa", "NEW bbbb", "NEW c"}, r.calls, "a transaction without room must not change the check state")
		r.commit("aaaa")
		require.Equal(t, 2, r.Len())
		require.NoError(t, r.checkErr("ddddd"))

		_, err := r.Add(r.ctx, make([]byte, 11))
		require.ErrorIs(t, err, ErrTooLarge, "trying again would never help")
	})
}

// A caller that does not wait for CheckTx learns that the mempool is full.
func TestAddReservesCapacity(t *testing.T) {
	run(t, Config{TxsMax: 3}, func(r *rig) {
		r.add("a", "a", "error") // the last two give their capacity back
		r.stop()
		for i, want := range []error{nil, nil, ErrFull} {
			_, err := r.Add(r.t.Context(), []byte{byte(i)})
			require.ErrorIs(r.t, err, want)
		}
	})
}

func TestTransactionThatNoHeightHolds(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		require.NoError(t, r.checkErr(strings.Repeat("x", 997)))
		_, err := r.Add(r.ctx, make([]byte, 998))
		require.ErrorIs(t, err, ErrTooLarge)
		require.ErrorContains(t, err, "it takes 1001 bytes, and a height has at most 1000; raise the consensus parameter max_bytes")

		r.change(func(v *chain.View) { v.Params.Block.MaxGas = 3 })
		require.NoError(t, r.checkErr("abc"))
		require.ErrorContains(t, r.checkErr("abcd"), "tx too large: it wants 4 gas, and the consensus parameter max_gas is 3")
		require.Equal(t, 2, r.Len())
	})
}

func TestRefusedByCheckTx(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.invalid["a"] = true
		a := r.add("a")[0]
		res, err := a.Checked(r.ctx)
		require.NoError(t, err)
		require.EqualValues(t, 7, res.Code)
		executed, err := r.wait(a)
		require.NoError(t, err)
		require.Nil(t, executed)
		require.EqualError(t, r.checkErr("error"), "CheckTx: the database is gone")
		require.Zero(t, r.Len())

		delete(r.invalid, "a")
		r.add("a")
		require.Equal(t, 1, r.Len(), "a refused transaction is no duplicate")
	})
}

func TestDuplicates(t *testing.T) {
	succeeded := func(hash journal.Hash) bool { return hash == journal.HashAll(raw("earlier"))[0] }
	run(t, Config{Succeeded: succeeded}, func(r *rig) {
		first := r.add("a", "fail")
		require.ErrorIs(t, r.checkErr("a"), ErrDuplicate)
		r.commit("other", "a", "fail")
		executed, err := r.wait(first[0])
		require.NoError(t, err)
		require.Equal(t, &Executed{2, 1, &abci.ExecTxResult{Data: []byte("a")}}, executed)
		require.ErrorIs(t, r.checkErr("earlier"), ErrDuplicate)
		require.NoError(t, r.checkErr("fail"), "a failed transaction may succeed later")
	})
}

// Two heights share one recheck, which comes before the next CheckTx. A later height is rechecked before a proposal.
func TestRecheckBeforeNextUse(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		txs := r.add("a", "b", "c")
		r.calls, r.invalid["b"] = nil, true
		r.commit("a")
		r.commit()
		r.add("d")
		require.Equal(t, []string{"COMMIT", "COMMIT", "RECHECK b", "RECHECK c", "NEW d"}, r.calls)
		r.fails(txs[1], ErrDropped, "CheckTx now refuses it with code 7: wrong sequence")

		r.invalid["c"] = true
		r.commit()
		r.propose(script{})
		r.fails(txs[2], ErrDropped, "code 7")
		r.proposed("d")
	})
}

func TestSkipRecheck(t *testing.T) {
	run(t, Config{SkipRecheck: true}, func(r *rig) {
		r.add("a")
		r.commit()
		r.add("b")
		require.Equal(t, []string{"NEW a", "COMMIT", "NEW b"}, r.calls)
	})
}

func TestCommitExcludesCheckTx(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.add("a")
		failure := errors.New("disk full")
		err := r.AroundCommit(&journal.Height{TxHashes: journal.HashAll(raw("a"))}, func() error {
			require.False(t, r.mu.TryLock())
			return failure
		})
		require.ErrorIs(t, err, failure)
		require.Equal(t, 1, r.Len(), "a failed Commit acknowledges nothing")
	})
}

func TestClose(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		checked := r.add("a")[0]
		r.stop()
		var queued *Tx
		for i := range checkBatchMax {
			queued, _ = r.Add(context.Background(), []byte{byte(i)})
		}
		_, err := r.Add(r.ctx, []byte("impatient"))
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, ErrFull)
		blocked := make(chan error)
		go func() { _, err := r.Add(context.Background(), []byte("b")); blocked <- err }()
		synctest.Wait()

		r.Close()
		require.ErrorIs(t, <-blocked, ErrStopped)
		r.fails(checked, ErrStopped, "send the transaction again")
		r.fails(queued, ErrStopped, "send the transaction again")
		_, err = r.Add(context.Background(), []byte("c"))
		require.ErrorIs(t, err, ErrStopped)
	})
}
