package engine

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/boot"
	"github.com/twothirds-bft/twothirds/pbft/internal/local"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// rig is the parts that outlive an engine, in a cluster of one member.
type rig struct {
	*parttest.Node

	app    parttest.Tape
	out    mailbox
	cfg    Config
	engine *Engine
}

func newRig(t *testing.T) (*rig, core.Restored) { return newRigOf(t, func(*exec.App) {}) }

// newRigOf returns a rig whose application tune has changed.
func newRigOf(t *testing.T, tune func(*exec.App)) (*rig, core.Restored) {
	r := &rig{Node: parttest.NewNode(t)}
	members, cfg := r.Door.Members(), r.Config(&r.app, r.execute)
	tune(&cfg.App)
	x := apply.New(r.Life, apply.Config{Config: cfg, Store: r.Store, Starting: t.Context()})
	from, err := boot.Run(x, boot.Options{})
	require.NoError(t, err)
	own := local.New(r.Life, local.Config{Window: 64, Send: func(ctx context.Context, q message.Request) error { return r.engine.Submit(ctx, q) }})
	set := peers.New(r.Life, peers.Config{Cluster: r.Door.Cluster(), Key: r.Key.Public(), Local: own.OnReply}, members)
	set.Connect(&r.out)
	x.Start(set.NewReplies(), own, nil)
	r.cfg = Config{Key: r.Key, Store: r.Store, Exec: x, Peers: set, Local: own, Origin: from.Origin}
	return r, from.Core
}

func (r *rig) execute(b exec.Batch) [][]byte { return r.app.Append(b.Executed) }

// run starts an engine with a life, a core, a validator and members of its own.
func (r *rig) run(t *testing.T, from core.Restored) {
	r.cfg.Door = r.NewDoor(t)
	r.cfg.Core = core.Config{Members: r.cfg.Door.Members(), Root: message.Root(r.Door.Cluster()), Interval: parttest.Interval, Window: 1, Unsigned: true}
	var err error
	r.engine, err = New(parttest.NewLife(t), r.cfg, from)
	require.NoError(t, err)
	r.engine.Start()
}

func (r *rig) submit(t *testing.T, op string) string {
	result, _, err := r.cfg.Local.Submit(t.Context(), []byte(op))
	require.NoError(t, err)
	synctest.Wait()
	return string(result)
}

// An engine is replaced while the log, the application and the local session go on. Nothing is executed again.
func TestEngineIsReplaceable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		r.run(t, from)
		require.Equal(t, "a", r.submit(t, "a"))
		r.engine.Stop(nil)
		require.True(t, r.engine.Wait())
		require.NoError(t, r.Life.Err())

		from, err := r.Store.Load()
		require.NoError(t, err)
		require.NoError(t, r.cfg.Exec.ForCore(&from))
		r.run(t, from)
		for _, op := range []string{"b", "c", "d"} {
			r.submit(t, op)
		}
		require.Equal(t, "abcd", string(r.app.Data))
		require.EqualValues(t, 4, r.engine.Status().Core.Stable.Seq)
	})
}

// The status can be read while the loop is blocked, and after it has ended.
func TestStatusNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		key := &slowKey{Signer: r.Key, gate: make(chan struct{})}
		r.cfg.Key = key
		r.run(t, from)
		r.submit(t, "a")
		key.blocks.Store(true)
		go r.cfg.Local.Submit(t.Context(), []byte("b")) //nolint:errcheck // it only makes the loop sign
		synctest.Wait()
		s := r.engine.Status().Core
		require.EqualValues(t, 2, s.Decided.Seq)
		require.Equal(t, "idle", s.Condition.String())
		close(key.gate)
		synctest.Wait()
		r.engine.Stop(nil)
		r.engine.Wait()
		require.EqualValues(t, 3, r.engine.Status().Core.Decided.Seq)
	})
}

// slowKey waits at a gate before it signs.
type slowKey struct {
	crypto.Signer

	blocks atomic.Bool
	gate   chan struct{}
}

func (k *slowKey) Sign(msg []byte) ([]byte, error) {
	if k.blocks.Load() {
		<-k.gate
	}
	return k.Signer.Sign(msg)
}

// Operators are not warned of the limit of a history that has just begun (spec G6).
func TestShortHistoryCausesNoWarning(t *testing.T) {
	n := parttest.NewNode(t)
	var warnings strings.Builder
	n.Life.Log = slog.New(slog.NewTextHandler(&warnings, nil))
	e := &Engine{Life: n.Life}

	e.setDurable(n.Door.Epochs())

	require.Positive(t, e.Measures.ChangesLeft.Load())
	require.Empty(t, warnings.String())
}
