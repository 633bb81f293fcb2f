package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// A transaction that two validators hold may be executed twice, so the gateway turns to another validator only if the
// first has not been sent the transaction, or says that it has not taken it. A Byzantine validator gains nothing by
// saying so falsely, because it can propose a transaction twice anyway.
//
// A validator that takes a transaction and never proposes it makes that one call end with an unknown outcome. The
// client decides whether to send the transaction again, and it then goes to another validator, at the latest after a
// rotation.
const (
	// knockTimeout is how long a validator has to show that it answers before another one is preferred.
	knockTimeout = 500 * time.Millisecond
	// suspension is how long a validator that has lost a transaction gets others only as a last resort.
	suspension = time.Minute
	// rotation is how long a transaction has the same first choice, whose mempool recognizes a duplicate. After that
	// the choice moves on, so that a validator cannot censor a transaction permanently.
	rotation = 30 * time.Second
)

// BroadcastAsync implements rpc.Backend. It waits for CheckTx too, because a refusal sends the transaction elsewhere.
func (g *gateway) BroadcastAsync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	return g.BroadcastSync(ctx, tx)
}

// BroadcastSync implements rpc.Backend. Code 0 is the word of one validator, and the log says so. Any other code is
// that of f+1.
func (g *gateway) BroadcastSync(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTx, error) {
	_, check, err := g.forward(ctx, tx)
	return check, err
}

// BroadcastCommit implements rpc.Backend. The result is never that of an execution below the floor, so a transaction
// that is sent again does not get its old result.
func (g *gateway) BroadcastCommit(ctx context.Context, tx types.Tx) (*ctypes.ResultBroadcastTxCommit, error) {
	if err := g.ready(ctx); err != nil {
		return nil, err
	}
	before := max(g.floor.Load(), g.reported())
	holder, check, err := g.forward(ctx, tx)
	switch {
	case errors.Is(err, mempool.ErrUnknown): // the other replicas may still tell
	case err != nil:
		return nil, err
	case check.Code != abci.CodeTypeOK:
		return &ctypes.ResultBroadcastTxCommit{CheckTx: abci.ResponseCheckTx{Code: check.Code, Log: check.Log, Codespace: check.Codespace}, Hash: tx.Hash()}, nil
	}
	res, err := g.awaitTx(ctx, tx.Hash(), before)
	if err != nil {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			g.suspend(holder)
		}
		return nil, rpc.NotIncluded(tx, fmt.Errorf("%w: it went to replica %d, and %s", mempool.ErrUnknown, holder.id, err.Error()))
	}
	return &ctypes.ResultBroadcastTxCommit{
		CheckTx: abci.ResponseCheckTx{Log: leftOut("the response of CheckTx")}, TxResult: res.TxResult, Hash: tx.Hash(), Height: res.Height,
	}, nil
}

// forward offers a transaction to one validator after the other, until one may have taken it or f+1 refuse it with the
// same code. holder is that one validator. The error matches mempool.ErrUnknown if it has not said what it has done.
func (g *gateway) forward(ctx context.Context, tx types.Tx) (holder *replica, check *ctypes.ResultBroadcastTx, err error) {
	if err := g.ready(ctx); err != nil {
		return nil, nil, err
	}
	request := encode("broadcast_tx_sync", args{"tx": append([]byte{}, tx...)})
	if err := checkSize(request); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", mempool.ErrTooLarge, err)
	}
	refusals, problems := make(votes[verdict]), make(reports)
	for r := range g.reachable(ctx, g.candidates(tx), problems) {
		check, err := offer(ctx, r, request)
		var said *refusal
		switch errors.As(err, &said); {
		case err == nil && check.Code == abci.CodeTypeOK:
			g.audit(r, tx.Hash())
			return r, &ctypes.ResultBroadcastTx{Hash: tx.Hash(), Log: fmt.Sprintf("gateway: replica %d says that it has taken the transaction; only the route tx confirms it", r.id)}, nil
		case err == nil:
			if confirmed := g.countRefusal(refusals, r, check); confirmed != nil {
				confirmed.Hash = tx.Hash()
				return nil, confirmed, nil
			}
			problems[r.id] = fmt.Sprintf("CheckTx refused it with code %d and the log %s", check.Code, quote(check.Log))
		case said != nil && strings.Contains(said.text, mempool.ErrDuplicate.Error()):
			g.audit(r, tx.Hash())
			return r, nil, fmt.Errorf("%w, says replica %d; only the route tx confirms it", mempool.ErrDuplicate, r.id)
		case said != nil && !strings.Contains(said.text, mempool.ErrUnknown.Error()), errors.Is(err, errNotSent):
			problems[r.id] = err.Error()
		default:
			g.audit(r, tx.Hash())
			return r, nil, fmt.Errorf("%w: it went to replica %d: %w", mempool.ErrUnknown, r.id, err)
		}
	}
	return nil, nil, fmt.Errorf("no validator says that it has taken the transaction, for reasons that are not confirmed (%v)", problems)
}

func offer(ctx context.Context, r *replica, request []byte) (*ctypes.ResultBroadcastTx, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return callForClient[ctypes.ResultBroadcastTx](ctx, r, request)
}

// verdict is a refusal by CheckTx.
type verdict struct {
	code           uint32
	codespace, log string
}

// countRefusal returns the refusal once f+1 validators have given its code, and nil until then.
func (g *gateway) countRefusal(refusals votes[verdict], r *replica, check *ctypes.ResultBroadcastTx) *ctypes.ResultBroadcastTx {
	for _, v := range []verdict{{check.Code, check.Codespace, check.Log}, {check.Code, check.Codespace, leftOut("the log")}} {
		if refusals.add(v, r.id).weak(g.cluster.Members()) {
			return &ctypes.ResultBroadcastTx{Code: v.code, Codespace: v.codespace, Log: v.log}
		}
	}
	return nil
}

// candidates returns the voters in the order in which they are offered a transaction.
func (g *gateway) candidates(tx types.Tx) []*replica {
	members, now, hash := g.cluster.Members(), time.Now(), tx.Hash()
	voters := g.voters(members)
	if len(voters) == 0 {
		return nil
	}
	first := (int64(hash[0])<<8 + int64(hash[1]) + now.UnixNano()/int64(rotation)) % int64(len(voters))
	voters = slices.Concat(voters[first:], voters[:first])
	suspended, penalty := make(ids), make(map[*replica]int)
	for _, r := range voters {
		if s := r.state(); s.down != nil || s.held {
			penalty[r] = 2
		} else if now.Sub(s.failed) < suspension {
			suspended[r.id], penalty[r] = true, 1
		}
	}
	// Anyone can have a correct validator suspended, with a transaction that turns invalid in its mempool. That must
	// not drive all transactions to a Byzantine one.
	if suspended.weak(members) {
		maps.DeleteFunc(penalty, func(r *replica, _ int) bool { return suspended[r.id] })
	}
	slices.SortStableFunc(voters, func(a, b *replica) int { return cmp.Compare(penalty[a], penalty[b]) })
	return voters
}

// reachable yields each candidate that has just answered a call, because a transaction that is sent to a silent one
// cannot be sent elsewhere. Slow candidates get a second chance, unless a correct one is among those that have
// answered.
func (g *gateway) reachable(ctx context.Context, candidates []*replica, problems reports) iter.Seq[*replica] {
	return func(yield func(*replica) bool) {
		answered := make(ids)
		for _, timeout := range []time.Duration{knockTimeout, callTimeout} {
			var slow []*replica
			for _, r := range candidates {
				switch err := g.knock(ctx, r, timeout); {
				case ctx.Err() != nil:
					problems[r.id] = context.Cause(ctx).Error()
					return
				case err != nil:
					r.update(func(s *replicaState) { s.down = err })
					problems[r.id], slow = err.Error(), append(slow, r)
				case !yield(r):
					return
				default:
					answered[r.id] = true
				}
			}
			if candidates = slow; answered.weak(g.cluster.Members()) {
				return
			}
		}
	}
}

// knock waits until a replica runs and has reached the floor, so that its CheckTx sees the client's earlier
// transactions.
func (g *gateway) knock(ctx context.Context, r *replica, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request := encode("health", args{rpc.MinHeight: g.floor.Load()})
	for pause := roundMin; ; pause = longer(pause) {
		_, err := callForClient[struct{}](ctx, r, request)
		if !errors.As(err, new(*refusal)) || !sleep(ctx, pause) {
			return err
		}
	}
}

// audit checks later that a transaction was executed, whether or not its client waits for that. It checks one
// transaction of each validator at a time.
func (g *gateway) audit(r *replica, hash []byte) {
	if !r.auditing.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer r.auditing.Store(false)
		ctx, cancel := context.WithTimeout(g.ctx, rpc.Timeout)
		defer cancel()
		if !sleep(ctx, rpc.Timeout/2) {
			return
		}
		if _, err := g.awaitTx(ctx, hash, 0); err != nil && g.ctx.Err() == nil {
			g.suspend(r)
		}
	}()
}

func (g *gateway) suspend(r *replica) {
	if time.Since(r.state().failed) > suspension {
		g.log.Warn("a transaction that a validator took was not executed; preferring the others", "replica", r.id, "for", suspension)
	}
	r.update(func(s *replicaState) { s.failed = time.Now() })
}
