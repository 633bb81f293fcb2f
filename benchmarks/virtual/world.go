package virtual

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/verify"
)

// world is one simulation run: a cluster, its clients and a virtual clock, all driven by one event loop.
type world struct {
	cfg      Config
	places   *regions.Places // nil without regions
	load     *benchmarks.Load
	now      clock.Instant
	events   events.Queue[func()]
	rng      *rand.Rand
	jitter   *rand.Rand // for the clients' backoff
	genesis  message.Genesis
	sessions session.Config
	ring     *cryptotest.Ring
	meter    meter
	door     *message.Door
	newDoor  func() *message.Door
	root     message.Point
	replicas []*replica
	clients  []*client
	byKey    map[message.PublicKey]*client
	states   []message.Digest         // the state after each block, from the first replica that executed it
	wrong    error                    // the first safety violation
	scratch  []byte                   // buffer for measure
	decoded  map[message.Rank]*packet // recent bodies; see replica.decode
	affected bool                     // an injected failure has changed something
	tape     *benchmarks.Tape
	origin   clock.Instant // start of the warm-up

	uncomplaining bool // the clients' complaints are lost, so that a test sees the other rules alone

	handovers handovers
	timeout   time.Duration // the longest with which a correct replica has entered a view
	unit      time.Duration // likewise, without the backoff

	faulty          faulty.Member
	colluders       []*client // its clients, which are not part of the load
	flooded, pulled int64     // bytes of the requests that faulty members and clients have sent, and of the answers to their pulls
	sampler         *sampler  // nil unless the run is only estimated

	offered, delivered int // operations of all clients
}

func newWorld(cfg Config, load *benchmarks.Load) (*world, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	places, err := cfg.places()
	if err = errors.Join(load.Validate(), err); err != nil {
		return nil, err
	}
	w := &world{
		cfg: cfg, places: places, load: load, now: clock.At(1), rng: rand.New(rand.NewPCG(cfg.Seed, 1)), jitter: rand.New(rand.NewPCG(cfg.Seed, 2)), //nolint:gosec // not security-sensitive
		ring: cryptotest.NewRing(1), byKey: make(map[message.PublicKey]*client), states: make([]message.Digest, 1), handovers: handovers{},
	}
	if w.faulty, err = cfg.faulty(); err != nil {
		return nil, err
	}
	w.genesis = cfg.genesis(func(i int) message.PublicKey { return w.ring.Signer(i).Public() })
	cluster, members, err := w.genesis.Cluster()
	if err != nil {
		return nil, err
	}
	if w.sessions, err = (session.Config{Sessions: max(4096, load.Clients+w.colluderCount())}).Agreed(&w.genesis); err != nil {
		return nil, err
	}
	w.root, w.decoded = message.Root(cluster), map[message.Rank]*packet{}
	w.meter = meter{keys: w.ring.Verifier(), costs: cfg.Costs}
	w.newDoor = func() *message.Door {
		d := message.NewDoor(cluster, members, &w.meter, cfg.Signed, w.genesis.Limits())
		d.Remember(new(verify.Memory))
		return d
	}
	w.door = w.newDoor()
	if err := w.startReplicas(); err != nil {
		return nil, err
	}
	for i := range load.Clients {
		c := newClient(w, i)
		w.clients = append(w.clients, c)
		w.byKey[c.key] = c
	}
	w.startColluders()
	w.tape, err = benchmarks.NewTape(system{w}, *load)
	return w, err
}

func (w *world) startReplicas() error {
	cfg := &w.cfg
	for i := range cfg.Replicas {
		r := &replica{w: w, at: i, id: message.ReplicaID(i), signer: w.ring.Signer(i), avoid: w.faulty.Avoid(i)}
		r.cpu, r.replies = processor{w: w, times: 1}, newFlow(&r.out)
		r.in, r.out = line{w: w, perSecond: cfg.Bandwidth, incoming: true}, line{w: w, perSecond: cfg.Bandwidth}
		if i >= cfg.Replicas-cfg.Slow {
			r.cpu.times, r.away = slowWork, slowLine
		}
		r.disk = disk{r: r}
		if err := r.app.init(r); err != nil {
			return err
		}
		w.replicas = append(w.replicas, r)
	}
	for _, r := range w.replicas {
		for _, to := range w.replicas {
			r.connections = append(r.connections, newConnection(r, to))
		}
		r.arriving = func(from message.ReplicaID) bool { return w.replicas[from].connections[r.at].arriving() }
		if err := r.boot(true); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) costs() *Costs { return w.cfg.Costs }

func (w *world) after(d time.Duration, do func()) { w.events.Push(w.now.Add(d), do) }

func (w *world) later(at clock.Instant, do func()) { w.events.Push(at, do) }

// play processes events until the condition holds, and reports whether that happened within the limit.
func (w *world) play(so func() bool, limit time.Duration) bool {
	end := w.now.Add(limit)
	for !so() {
		at, ok := w.events.Next()
		if !ok || at.After(end) {
			return false
		}
		w.now = at
		w.events.Pop()()
	}
	return true
}

// spread returns d plus up to 10% random jitter.
func (w *world) spread(d time.Duration) time.Duration {
	return d + time.Duration(w.rng.Int64N(int64(d/10)+1))
}

// between returns a random delay for a message of this size between two replicas.
func (w *world) between(from, to *replica, bytes int) time.Duration {
	d := w.spread(w.cfg.Delay) + max(from.away, to.away)
	if p := w.places; p != nil {
		d += p.Late(p.Delay(p.Replica(from.at), p.Replica(to.at)), bytes, w.rng.Float64)
	}
	return d
}

// agree compares a replica's state after a block with that of the other replicas.
func (w *world) agree(r *replica, seq message.Seq) {
	switch state := r.app.state(); {
	case int(seq) == len(w.states):
		w.states = append(w.states, state)
	case int(seq) > len(w.states):
		w.unsafe("replica %d executed block %d before any replica executed block %d", r.at, seq, len(w.states))
	case w.states[seq] != state:
		w.unsafe("replica %d diverged from the other replicas at block %d", r.at, seq)
	}
}

func (w *world) unsafe(format string, args ...any) {
	if w.wrong == nil {
		w.wrong = fmt.Errorf(format, args...)
	}
}

// meter counts signature checks and their modelled cost. The actual check is a cheap keyed hash.
type meter struct {
	keys   message.Verifier
	costs  *Costs
	checks uint64
	cost   time.Duration
}

func (m *meter) begin() { m.checks, m.cost = 0, 0 }

func (m *meter) end() (checks uint64, cost time.Duration) { return m.checks, m.cost }

// Verify implements message.Verifier.
func (m *meter) Verify(key message.PublicKey, msg, sig []byte) bool {
	m.checks++
	m.cost += m.costs.Verify
	return m.keys.Verify(key, msg, sig)
}

// VerifyAll implements message.Verifier.
func (m *meter) VerifyAll(keys []message.PublicKey, msgs, sigs [][]byte) bool {
	m.checks += uint64(len(keys))
	m.cost += m.costs.batch(len(keys))
	return m.keys.VerifyAll(keys, msgs, sigs)
}
