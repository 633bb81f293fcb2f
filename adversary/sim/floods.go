package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Flood is an attacker that connects as a client, opens sessions under made-up keys and uses them. If the scenario has
// a Byzantine replica, that replica sends half of the requests and also replays old requests of members. With Kind set,
// it instead sends only one kind of request, on one path.
type Flood struct {
	Keys  int            `toml:"keys"`  // number of keys that the attacker cycles through
	Every clock.Duration `toml:"every"` // time between two requests
	From  clock.Duration `toml:"from"`
	To    clock.Duration `toml:"to"`

	Kind      FloodKind `toml:"kind,omitempty,omitzero"`
	Replica   int       `toml:"replica,omitempty,omitzero"`   // the replica that gets the requests
	Bytes     int       `toml:"bytes,omitempty,omitzero"`     // size of an operation
	Forwarded bool      `toml:"forwarded,omitempty,omitzero"` // the first Byzantine replica forwards the requests; otherwise they arrive on client connections
	Overdue   bool      `toml:"overdue,omitempty,omitzero"`   // it reports each of them as overdue
	Audience  string    `toml:"audience,omitempty,omitzero"`  // of complaints: all, backups or primary; by default only Replica
}

// flood is a Flood in progress.
type flood struct {
	Flood

	w    *World
	src  Source
	ring *cryptotest.Ring
	sent uint64

	earlier []message.Request // of FloodNumbers
}

// firstFloodKey lies above the keys of replicas and clients.
const firstFloodKey = 1_000_000

func (w *World) scheduleFloods(src Source, ring *cryptotest.Ring) {
	for i, f := range w.sc.Floods {
		w.after(f.From, (&flood{Flood: f, w: w, src: split(src, 17, uint64(i)), ring: ring}).run)
	}
}

// remember records a request that a member has signed, so that floods can replay it.
func (w *World) remember(r *message.Request) {
	if len(w.sc.Floods) > 0 {
		w.memberRequests = append(w.memberRequests, *r)
	}
}

// run sends one request and schedules the next.
func (f *flood) run() {
	w := f.w
	if w.elapsed() > f.To {
		return
	}
	w.after(f.Every, f.run)
	f.sent++
	if f.Kind != "" {
		f.crowd()
		return
	}
	var liar *host
	if len(w.sc.Byzantine) > 0 && f.src.Draw("member", 2) == 1 {
		liar = w.hosts[w.sc.Byzantine[0].Replica]
	}
	r, to := f.request(liar), w.hosts[f.src.Draw("to", uint64(w.sc.Replicas))]
	m := &message.Requests{List: []message.Request{r}}
	switch {
	case to.core == nil:
	case liar == nil:
		to.onClientRequests(r.Client, m)
	case liar == to:
		to.submit(m)
	default:
		liar.putOnLinks(to.id, &packet{from: liar.id, msg: m})
	}
}

// request returns the next request. A Byzantine replica also replays members' requests and sends ticks as early as it
// can.
func (f *flood) request(liar *host) message.Request {
	w := f.w
	signer := f.ring.Signer(firstFloodKey + int(f.sent)%f.Keys)
	r := message.Request{Type: message.RequestOpen, Client: signer.Public(), Number: 1}
	switch kind := f.src.Draw("kind", 4); {
	case liar != nil && kind == 0 && len(w.memberRequests) > 0:
		return w.memberRequests[f.src.Draw("old", uint64(len(w.memberRequests)))]
	case liar != nil && kind == 1:
		signer = liar.signer
		r = message.Statement{Kind: message.StatementTick, Number: w.oracle.sessions.period + f.src.Draw("ahead", 2)}.Request(signer.Public())
	default:
		list := w.oracle.sessions.list
		if i := slices.IndexFunc(list, func(s liveSession) bool { return s.client == r.Client }); i >= 0 {
			r = message.Request{Client: r.Client, Session: list[i].id, Number: f.sent, Awaited: f.sent, Op: []byte("flood")}
		}
	}
	r.ByDigest = f.sent%3 == 0 // whether or not its feature level has begun (spec X12)
	w.issue(signer, &r)
	return r
}

// flood adds a Flood against a small session table.
func (g *gen) flood() {
	if g.s.Sessions == 0 {
		g.s.Sessions = g.s.Clients + int(g.draw("spare", 4))
	}
	f := Flood{Keys: 2 + int(g.draw("keys", 20)), Every: clock.Duration(10+g.draw("every", 50)) * clock.Millisecond, From: g.time()}
	f.To = f.From + min(2*g.duration(), f.Every*clock.Duration(20+g.upTo("requests", 30, 200)))
	g.s.Floods, g.s.Burst = append(g.s.Floods, f), false
	g.s.Until = max(g.s.Until, g.s.Decisions+int((f.To-f.From)/f.Every)) // the flood alone decides that many blocks
}
