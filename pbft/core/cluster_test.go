package core_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// world is a small cluster in which nothing happens by itself. A test delivers each message, takes each turn, syncs
// each disk and moves each clock. Links preserve order.
type world struct {
	price clock.Duration // the time that the hosts report for each request

	sessions session.Config
	ring     *cryptotest.Ring
	door     *message.Door
	root     message.Point
	founders *message.Epochs // nil unless the members may change; see epoch_script_test.go
	cfg      core.Config     // of every replica, Self apart
	hosts    []*host
	links    [][][]message.Message                        // from, to, in order
	cut      []int                                        // each replica's side of a partition
	mute     []func(from, to int, m message.Message) bool // filters that discard messages at their sender
	seen     []message.Signed                             // every signed message that was sent, for Byzantine replicas to reuse
	certs    []*message.PrepareCert                       // PCs that Byzantine replicas have assembled
	names    names
	oracle
	log   strings.Builder
	brief bool // log only the major events
}

// host is one replica: its core, its disk and its application.
type host struct {
	w        *world
	id       int
	signer   crypto.Signer
	corrupt  bool   // the test signs with its key, and the oracle ignores it
	rot      byte   // makes its state wrong, unless it is 0
	wrong    bool   // the oracle allows it to halt
	learner  bool   // from its next start on
	again    uint64 // its configured recovery generation
	busy     bool   // its application executes nothing
	now      clock.Instant
	core     *core.Core // nil while it is down
	disk     []core.Record
	release  core.Release
	unsynced []core.Record // taken, in order
	run      []core.Decided
	saved    []core.Decided // the blocks that its snapshot covers
	deadline clock.Instant
	sent     []core.Outgoing // every message that it has sent, across restarts
	fault    error
	said     string // last SUSPECT or VIEW-CHANGE, to log it once

	given  *message.Epochs // the history in its configuration, or nil
	epochs *message.Epochs // the history that it knows
	fresh  bool            // it starts as a newcomer while its log is empty
	stays  bool            // it does not begin the next epoch by its own checkpoint

	seq   message.Seq // executed
	state message.Digest
	table *session.Table

	term    clock.Duration // replaces the configured term, unless it is 0
	resumes bool           // it starts with the state after its last decided block, as a durable application may
}

// newWorld returns a new cluster whose members have the given voting powers.
func newWorld(cfg core.Config, powers ...uint64) *world {
	return newWorldOf(message.Genesis{}, cfg, powers...)
}

// newWorldOf takes the level and the limits of sessions from g.
func newWorldOf(g message.Genesis, cfg core.Config, powers ...uint64) *world {
	w := &world{ring: cryptotest.NewRing(1), cfg: cfg}
	g.Name, g.Interval = "trace", cfg.Interval
	for i, p := range powers {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: w.ring.Signer(i).Public(), Power: p})
	}
	cluster, members, err := g.Cluster()
	w.check(err)
	w.door, w.root, w.cfg.Members = message.NewDoor(cluster, members, w.ring.Verifier(), true, g.Limits()), message.Root(cluster), members
	w.cfg.Root = w.root
	w.sessions, err = session.Config{}.Agreed(&g)
	w.check(err)
	w.names = newNames(w.root)
	w.oracle = newOracle(w)
	for i := range powers {
		w.hosts = append(w.hosts, &host{w: w, id: i, signer: w.ring.Signer(i), now: clock.At(int64(clock.Second))})
		w.links = append(w.links, make([][]message.Message, len(powers)))
	}
	w.cut = make([]int, len(powers))
	for _, h := range w.hosts {
		h.boot(true)
	}
	return w
}

func (w *world) check(err error) {
	if err != nil {
		panic(scriptError(err.Error()))
	}
}

// note logs a line. Minor lines are logged only while the test runs single steps.
func (w *world) note(minor bool, format string, args ...any) {
	if !minor || !w.brief || verbose {
		fmt.Fprintf(&w.log, format+"\n", args...)
	}
}

// boot starts a replica from its disk. It rebuilds the application up to the stable checkpoint, or from the snapshot if
// the log does not reach that.
func (h *host) boot(first bool) {
	r := core.Assemble(h.disk, h.w.root)
	h.seq, h.state, h.table = 0, message.Digest{}, session.New(h.w.sessions)
	blocks, at := h.replay(r.State.Low), h.savedAt()
	if at.Seq > r.State.Low.Seq || len(blocks) < int(r.State.Low.Seq) {
		blocks = h.saved
		r.StartAt(at, nil)
	}
	if h.resumes {
		blocks = h.replay(r.Commit.Point())
	}
	for _, b := range blocks {
		h.apply(&b)
	}
	mirror, err := session.Restore(h.table.Config(), h.table.AppendSnapshot(nil))
	h.w.check(err)
	r.Now, r.Bootstrap, r.Sessions, r.Executed = h.now, first, mirror, core.Executed{Seq: h.seq}
	h.release = core.NewRelease(message.ReplicaID(h.id), false, &r)
	cfg := h.w.cfg
	cfg.Self, cfg.Again, cfg.Learner = message.ReplicaID(h.id), h.again, h.learner
	cfg.Term = cmp.Or(h.term, cfg.Term)
	h.configureEpochs(&cfg, &r)
	h.core, err = core.New(cfg, r)
	h.w.check(err)
	h.fault = nil
	if first {
		h.turn()
		h.sync()
		h.w.log.Reset()
	}
}

// savedAt returns the block of the snapshot.
func (h *host) savedAt() message.Point {
	if n := len(h.saved); n > 0 {
		return h.saved[n-1].Point
	}
	return h.w.root
}

// cutLog removes the blocks up to p from the log, and keeps a snapshot of the state after it.
func (h *host) cutLog(p message.Seq) {
	h.saved = h.replay(core.Assemble(h.disk, h.w.root).State.Low)[:p]
	h.disk = slices.DeleteFunc(h.disk, func(r core.Record) bool { return r.Kind == core.RecordBlock && r.Block.Header.Seq <= p })
}

// replay returns the decided blocks from the root up to p, as far as it has them in the snapshot and the log behind it;
// nil if one is missing.
func (h *host) replay(p message.Point) []core.Decided {
	logged := map[message.Digest]core.Record{}
	for _, r := range h.disk {
		if r.Kind == core.RecordBlock {
			logged[r.Parent.Extend(r.Block.Header.Digest())] = r
		}
	}
	var out []core.Decided
	for p != h.savedAt() {
		r, ok := logged[p.Chain]
		if !ok {
			return nil
		}
		out = append(out, core.Decided{Block: *r.Block, Parent: r.Parent, Point: p})
		p = message.Point{Seq: p.Seq - 1, Chain: r.Parent}
	}
	slices.Reverse(out)
	return slices.Concat(h.saved, out)
}

// submit hands a replica a client's request. Each is the opening of a session, which needs no session before it; names
// are letters with a nonce, as in a, b, b2.
func (h *host) submit(name string) {
	r := h.w.names.request(h.w, name)
	v, err := h.w.door.VerifyClient(r.Client, &message.Requests{List: []message.Request{r}})
	h.w.check(err)
	h.core.Step(h.now, v)
}

// turn takes one output, signs its messages, and sends those that need not wait for the sync. It reports whether there
// was anything to do.
func (h *host) turn() bool {
	if h.core == nil {
		return false
	}
	h.endEpoch()
	o := h.core.Output()
	var own []message.Verified
	for _, m := range o.Sign {
		v, err := h.w.door.Sign(h.signer, message.ReplicaID(h.id), m)
		h.w.check(err)
		own = append(own, v)
	}
	h.deadline = o.Deadline
	if o.Empty() {
		return false
	}
	h.w.logOutput(h, &o)
	h.w.onOutput(h, &o)
	h.unsynced = append(h.unsynced, o.Persist...)
	now := h.release.Take(o)
	h.carryOut(&now)
	h.fault = o.Fault
	if o.Fault != nil {
		h.core = nil
		return true
	}
	for _, v := range own {
		h.core.Step(h.now, v)
	}
	return true
}

// sync makes the written records durable, and carries out what waited for them.
func (h *host) sync() bool {
	batch, _ := h.release.Write()
	h.disk, h.unsynced = append(h.disk, h.unsynced...), nil
	free := h.release.Written(true)
	for i := range free {
		h.carryOut(&free[i])
	}
	return len(batch) > 0
}

// carryOut performs the actions of a released output.
func (h *host) carryOut(o *core.Output) {
	h.send(o.Early)
	h.send(o.Send)
	h.run = append(h.run, o.Execute...)
	h.serve(o.Serve)
}

func (h *host) send(list []core.Outgoing) {
	h.sent = append(h.sent, list...)
	for _, o := range list {
		for to := range h.w.hosts {
			muted := func(f func(from, to int, m message.Message) bool) bool { return f(h.id, to, o.Msg) }
			if to != h.id && (o.All || to == int(o.To)) && !slices.ContainsFunc(h.w.mute, muted) {
				h.w.transmit(h.id, to, o.Msg)
			}
		}
	}
}

// serve answers pulls that the core left to the log.
func (h *host) serve(list []core.Serve) {
	for _, s := range list {
		for _, r := range h.disk {
			cert, ok := r.Message.(*message.CheckpointCert)
			if !ok || r.Kind != core.RecordStable || cert.Seq < s.Last {
				continue
			}
			if h.savedAt().Seq > s.From {
				break // the log was compacted
			}
			all := h.replay(cert.Point())[s.From:]
			m := &message.Blocks{From: message.Point{Seq: s.From, Chain: all[0].Parent}, Stable: cert}
			for i := range all {
				m.Blocks = append(m.Blocks, message.BlockData{Header: all[i].Block.Header, Raw: all[i].Block.Payload.Raw})
			}
			h.send([]core.Outgoing{{To: s.To, Msg: m}})
			break
		}
	}
}

// execute runs the application over what was released to it.
func (h *host) execute() bool {
	if h.core == nil || len(h.run) == 0 || h.busy {
		return false
	}
	for i := range h.run {
		e := h.apply(&h.run[i])
		times := slices.Repeat([]clock.Duration{h.w.price}, len(h.run[i].Block.Payload.Requests))
		h.core.ExecutedIn(h.now, e, core.Times{Requests: times})
	}
	h.run = nil
	return true
}

func (h *host) apply(d *core.Decided) core.Executed {
	h.seq = d.Point.Seq
	for i := range d.Block.Payload.Requests {
		h.table.Apply(h.seq, uint32(i), &d.Block.Payload.Requests[i])
	}
	h.table.EndBlock(h.seq)
	next := d.Point.Chain
	next[0] ^= h.rot
	h.state = sha256.Sum256(append(h.state[:], next[:]...))
	return core.Executed{Seq: h.seq, State: h.state, Clients: h.table.Digest()}
}

// crash stops a replica. Of what it wrote and had not synced, keep records survive; -1 means all.
func (h *host) crash(keep int) {
	if keep >= 0 {
		h.unsynced = h.unsynced[:min(keep, len(h.unsynced))]
	}
	h.disk = append(h.disk, h.unsynced...)
	h.core, h.unsynced, h.run, h.deadline, h.release = nil, nil, nil, clock.Instant{}, core.Release{}
}

// stop shuts a replica down gracefully (spec R2).
func (h *host) stop() {
	last := h.core.Stop()
	h.crash(-1)
	h.disk = append(h.disk, last)
}

// transmit puts a message on a link, unless the link is cut.
func (w *world) transmit(from, to int, m message.Message) {
	if s, ok := m.(message.Signed); ok && !slices.Contains(w.seen, s) {
		w.seen = append(w.seen, s)
	}
	w.onSent(from, m)
	if w.cut[from] == w.cut[to] {
		w.links[from][to] = append(w.links[from][to], m)
	}
}

// deliver takes the messages that pick chooses off a link, in order, and hands them over if the receiver is up.
func (w *world) deliver(from, to int, pick func(message.Message) bool, lose bool) int {
	queue := w.links[from][to]
	w.links[from][to] = nil
	count := 0
	for _, m := range queue {
		if !pick(m) {
			w.links[from][to] = append(w.links[from][to], m)
			continue
		}
		count++
		if lose || w.hosts[to].core == nil || w.hosts[to].onEpochMessage(from, m) {
			continue
		}
		v, err := w.hosts[to].door().Verify(message.ReplicaID(from), m)
		if err != nil {
			w.note(false, "%d refuses %s from %d: %v", to, w.describe(m), from, err)
			continue
		}
		h := w.hosts[to]
		h.core.Step(h.now, v)
	}
	return count
}

func anything(message.Message) bool { return true }

// round lets everyone take a turn, sync and execute, and delivers all that is in flight. It reports whether anything
// happened.
func (w *world) round() (busy bool) {
	for _, h := range w.hosts {
		busy = h.turn() || busy
		busy = h.sync() || busy
		busy = h.execute() || busy
	}
	for from := range w.hosts {
		for to := range w.hosts {
			busy = w.deliver(from, to, anything, false) > 0 || busy
		}
	}
	return busy
}

// settle runs rounds until nothing happens.
func (w *world) settle() {
	for range roundsMost {
		if !w.round() {
			return
		}
	}
	w.violate("livelock", "it goes on and on at one instant")
}

// roundsMost is more rounds than a correct cluster needs at one instant.
const roundsMost = 1000

// runUntil runs the cluster, and advances time whenever it is idle, until done is true or limit has passed.
func (w *world) runUntil(done func() bool, limit clock.Duration) bool {
	for rounds := 0; !done() && limit > 0; {
		rounds++
		if rounds > roundsMost {
			w.violate("livelock", "it goes on and on at one instant")
			return false
		}
		if w.round() {
			continue
		}
		step := limit
		for _, h := range w.hosts {
			if h.core != nil && !h.deadline.IsZero() {
				step = min(step, max(h.deadline.Sub(h.now), 0))
			}
		}
		if step > 0 {
			rounds = 0
		}
		for _, h := range w.hosts {
			h.tick(step)
		}
		limit -= step
	}
	w.settle()
	return done()
}

// tick moves a replica's clock, and ticks it if it asked for that.
func (h *host) tick(d clock.Duration) {
	h.now = h.now.Add(d)
	if h.core != nil && !h.deadline.IsZero() && !h.now.Before(h.deadline) {
		h.core.Tick(h.now)
	}
}

// verbose makes run log every step. Set it while writing a trace.
var verbose bool

// operate hands a replica an operation of a session.
func (w *world) operate(to int, client string, session message.SessionID, number uint64) {
	r := w.operation(client, session, number)
	v, err := w.door.VerifyClient(r.Client, &message.Requests{List: []message.Request{r}})
	w.check(err)
	w.hosts[to].core.Step(w.hosts[to].now, v)
}

// operation returns an operation of a client's session, signed.
func (w *world) operation(client string, session message.SessionID, number uint64) message.Request {
	open := w.names.request(w, client)
	r := message.Request{Client: open.Client, Session: session, Number: number, Op: []byte{byte(number)}}
	w.check(w.door.SignRequest(w.names.signers[open.Client], &r))
	return r
}
