package kernel_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var randomSeeds = flag.Uint64("seeds", 0, "the number of seeds for TestRandomPolicy")

// Spec N1 to N7, V1 to V4, R2: the kernel is safe under a policy that answers and acts at random. Meanwhile messages are
// delayed, repeated and lost, replicas crash, and member 0 is Byzantine, because two kernels run with its key.
func TestRandomPolicy(t *testing.T) {
	seeds := max(*randomSeeds, longtest.Pick[uint64](20, 200))
	var reached tally
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, &reached)
			for range 4000 {
				w.step()
			}
		})
	}
	t.Logf("%d seeds: %+v", seeds, reached)
	for _, n := range []int{reached.actions, reached.views, reached.executed, reached.pulled, reached.crashes, reached.checkpoints, reached.evidence} {
		require.Greater(t, n, int(seeds/4), "the runs reach too little")
	}
}

// tally counts what the runs have reached.
type tally struct{ actions, views, executed, pulled, crashes, checkpoints, evidence int }

const byzantine = 0

type world struct {
	*parttest.Replica // only its members and keys
	*rand.Rand

	nodes   []*node
	queue   []letter // in flight
	history *history
	reached *tally
}

type letter struct {
	to *node
	v  message.Verified
}

// node is a kernel with a minimal driver.
type node struct {
	kernel.Handles

	w       *world
	self    int
	kernel  *kernel.Kernel
	release kernel.Release
	log     []kernel.Record
	synced  int              // records
	blocks  []kernel.Decided // released, and not yet reported as executed
}

func newWorld(t *testing.T, seed uint64, reached *tally) *world {
	w := &world{Replica: parttest.Start(t, parttest.Options{N: 4, Interval: 4}), Rand: rand.New(rand.NewPCG(seed, 1)), reached: reached}
	w.history = newHistory(t, w.Members)
	for _, self := range []int{byzantine, byzantine, 1, 2, 3} {
		w.nodes = append(w.nodes, &node{w: w, self: self})
	}
	for _, n := range w.nodes {
		n.start()
		n.turn()
		n.write(true)
	}
	return w
}

func (w *world) step() {
	n := w.nodes[w.IntN(len(w.nodes))]
	switch dice := w.IntN(1000); {
	case dice < 1:
		w.reached.crashes++
		n.log = n.log[:n.synced+w.IntN(len(n.log)-n.synced+1)]
		n.start()
	case dice < 80:
		w.reached.actions++
		n.act()
	case dice < 130 && len(n.blocks) > 0:
		n.kernel.Executed(kernel.Executed{Seq: n.blocks[0].Point.Seq})
		n.blocks = n.blocks[1:]
	case dice < 900 && len(w.queue) > 0:
		n = w.deliver()
	}
	n.kernel.Advance()
	if w.IntN(3) > 0 {
		n.turn()
	}
	if w.IntN(3) > 0 {
		n.write(false)
	}
}

// deliver passes on one of the oldest messages, and returns its receiver. Some are lost, and some come again later.
func (w *world) deliver() *node {
	i := w.IntN(min(len(w.queue), 8))
	l := w.queue[i]
	w.queue[i] = w.queue[0]
	w.queue = w.queue[1:]
	if w.IntN(20) == 0 {
		w.queue = append(w.queue, l)
	}
	if w.IntN(30) > 0 {
		l.to.kernel.Step(l.v)
	}
	return l.to
}

func (n *node) start() {
	w := n.w
	r := kernel.Assemble(n.log, w.Root)
	r.Bootstrap, r.Executed.Seq = len(n.log) == 0, r.State.Low.Seq
	id := message.ReplicaID(n.self)
	n.release, n.blocks, n.synced = kernel.NewRelease(id, false, &r), nil, len(n.log)
	var err error
	n.kernel, err = kernel.New(kernel.Config{Self: id, Members: w.Members, Root: w.Root, Interval: 4, Window: 4, WindowBytes: 1 << 20}, r, policy{w: w})
	require.NoError(w.T, err)
	n.Handles = n.kernel.Handles()
}

// policy answers at random.
type policy struct {
	parttest.Silent

	w *world
}

func (p policy) Backlogged(message.Seq) bool { return p.w.IntN(3) == 0 }
func (p policy) Declines() bool              { return p.w.IntN(6) == 0 }
func (p policy) Entered(bool)                { p.w.reached.views++ }

// Wanted mostly follows the others, because no view would ever begin otherwise.
func (p policy) Wanted([]message.Suspect) (message.View, *message.Leave) {
	if p.w.IntN(40) == 0 {
		return p.w.someView(), nil
	}
	return p.w.history.target(), nil
}

// someView returns a view near those of the replicas, which may be long past.
func (w *world) someView() message.View {
	return message.View(max(int(w.history.target())+w.IntN(5)-3, 0))
}

// act calls an action, whatever the state is.
func (n *node) act() {
	w := n.w
	peer := w.nodes[w.IntN(len(w.nodes))]
	switch dice := w.IntN(100); {
	case dice < 6:
		n.Actions.Leave(w.someView(), nil)
	case dice < 10:
		n.Actions.Suspect()
	case dice < 15:
		n.Actions.Keep(peer.Tip(), n.Low().Seq)
	case dice < 40:
		n.pull(peer)
	default:
		n.Actions.Propose([]message.Request{parttest.Operation(1, 1+w.Uint64N(1<<30), 1)}, func(*kernel.Block) bool { return w.IntN(2) == 0 })
	}
}

// pull takes a peer's blocks and the CC that it may show, without having asked for them.
func (n *node) pull(peer *node) {
	from := peer.Low()
	m := &message.Blocks{From: from, Commit: peer.release.Proof()}
	for s := from.Seq + 1; s <= peer.Held() && (m.Commit == nil || s <= m.Commit.Seq); s++ {
		b := peer.Block(s)
		m.Blocks = append(m.Blocks, message.BlockData{Header: b.Header(), Raw: b.Payload().Raw})
	}
	v, err := n.w.Door.Verify(message.ReplicaID(peer.self), m)
	if err == nil {
		n.w.reached.pulled += n.Actions.Pulled(v, func(*message.Blocks, message.Point) bool { return n.w.IntN(2) == 0 })
	}
}

func (n *node) turn() {
	n.kernel.EndTurn()
	out := n.kernel.Drain()
	require.NoError(n.w.T, out.Fault)
	var own []message.Verified
	for _, m := range out.Sign {
		own = append(own, n.w.Sign(m))
	}
	n.carryOut(n.release.Take(out))
	for _, v := range own {
		n.kernel.Step(v)
		n.kernel.Advance()
	}
}

func (n *node) write(alwaysSync bool) {
	batch, sync := n.release.Write()
	for _, o := range batch {
		n.log = append(n.log, o.Persist...)
	}
	sync = sync || alwaysSync
	if sync {
		n.synced = len(n.log)
	}
	for _, o := range n.release.Written(sync) {
		n.carryOut(o)
	}
}

func (n *node) carryOut(o kernel.Output) {
	w := n.w
	for _, s := range slices.Concat(o.Early, o.Send) {
		w.history.sent(n.self, s.Msg)
		w.reached.checkpoints += part.Btoi(s.Msg.Kind() == message.KindCheckpoint)
		v, err := w.Door.Verify(message.ReplicaID(n.self), s.Msg)
		require.NoError(w.T, err)
		for _, to := range w.nodes {
			if to.self != n.self && (s.All || int(s.To) == to.self) {
				w.queue = append(w.queue, letter{to, v})
			}
		}
	}
	for _, d := range o.Execute {
		w.reached.executed++
		w.history.executed(n.self, d.Point)
	}
	n.blocks = append(n.blocks, o.Execute...)
	for _, e := range o.Evidence {
		w.reached.evidence++
		require.EqualValues(w.T, byzantine, e.Culprit, "evidence convicts a correct replica")
	}
}
