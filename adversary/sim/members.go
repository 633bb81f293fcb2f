package sim

import (
	"bytes"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Genesis returns the genesis of the simulated cluster. The caller owns it.
func (s Scenario) Genesis() message.Genesis {
	sc, ring := s.withDefaults(), cryptotest.NewRing(1)
	g := message.Genesis{Name: "sim", Interval: message.Seq(sc.Interval), OpBytes: sc.OpBytes, Level: sc.Levels.First, Unsigned: sc.Unsigned}
	g.SessionWindow = uint64(sc.SessionWindow)
	if g.OpBytes > opBytesMost {
		g.BlockBytes = blockBytesMost
	}
	powers := sc.powers(sc.epochs()[0].Voters)
	for i := range min(sc.founders(), len(powers)) {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: ring.Signer(i).Public(), Power: uint64(powers[i])})
	}
	return g
}

// checkOpBytes returns an error if the size that WithOpBytes has set is not permitted.
func (w *World) checkOpBytes() error {
	if w.opBytes == 0 {
		return nil
	}
	if w.opBytes < opBytesLeast {
		return wrong("", "the size of the largest operation is %d; it must be at least %d", w.opBytes, opBytesLeast)
	}
	g := w.sc.Genesis()
	_, _, err := g.Cluster()
	return err
}

// WithMemberWorkload makes the correct members of the genesis submit operations under their own keys while clients are
// active. f draws an operation for the member with the given index in the genesis, or returns nil to submit none.
//
// A member has at most one operation in flight and does not retry it, so an operation may be lost. In [World.History]
// it appears without a result, under client number Scenario.Clients + member. Members submit nothing in a scenario that
// limits the number of sessions, because their sessions would evict those of the clients.
func WithMemberWorkload(f func(src Source, member int) []byte) Option {
	return func(w *World) { w.members.draw = f }
}

// memberLoad is the state of WithMemberWorkload.
type memberLoad struct {
	draw   func(src Source, member int) []byte // nil: members submit no operations
	src    Source
	number uint64 // of the last request of any member
	last   map[int]memberRequest
	clock  time.Time // that the members read for an application on package state

	askedIn     message.Seq // see notingWaits
	jumpPercent uint64      // the chance that a reading moves the clock to the next deadline; 0 for the default
}

// memberRequest is the last request that a member has submitted.
type memberRequest struct {
	key  requestKey
	life int // of the process that submitted it
	at   clock.Duration
}

// submitMemberRequests is called whenever a client submits a request, so that the members' load follows that of the
// clients. Members without a session open one, and one member that has a session submits an operation. Members also
// submit the readings that a store needs. While operations wait for those, all correct voters do so, and they retry.
func (w *World) submitMemberRequests() {
	m := &w.members
	timed := slices.ContainsFunc(w.hosts, func(h *host) bool { return h.timedStore() != nil })
	awaited := timed && w.awaitsReadings()
	if m.draw == nil && !timed || w.sc.Sessions > 0 && !awaited {
		return
	}
	turn := int(m.src.Draw("member", uint64(w.sc.founders())))
	for i, h := range w.hosts {
		takesPart := i < w.sc.founders() || awaited && w.votes(h)
		if h.faulty || h.core == nil || !takesPart {
			continue
		}
		r := w.memberRequest(h)
		if w.inFlight(h, &r, awaited) {
			continue
		}
		if r.Type != message.RequestOpen {
			r.Op = h.dueReading()
		}
		mayDraw := i == turn && m.draw != nil && w.sc.Sessions == 0
		if r.Type == message.RequestOpen || r.Op != nil || mayDraw && w.drawMemberOperation(i, &r) {
			w.submitMemberRequest(h, &r)
		}
	}
}

// memberRequest returns an empty operation in a member's session, or else the opening of one.
func (w *World) memberRequest(h *host) message.Request {
	key := h.signer.Public()
	for _, s := range w.oracle.sessions.list {
		if s.client == key {
			return message.Request{Client: key, Session: s.id}
		}
	}
	return message.Request{Type: message.RequestOpen, Client: key}
}

// inFlight reports whether a member's next request must wait for its last one. An urgent request waits for at most a second.
func (w *World) inFlight(h *host, next *message.Request, urgent bool) bool {
	last, sent := w.members.last[h.at]
	_, ordered := w.oracle.orderedAt[last.key]
	overdue := urgent && w.elapsed()-last.at > clock.Second
	return sent && !ordered && !overdue && last.life == h.life && last.key.session == next.Session
}

// votes reports whether a replica is a voter of the newest epoch.
func (w *World) votes(h *host) bool {
	i := w.Members().Index(h.id)
	return i >= 0 && w.Members().At(i).Power > 0
}

// drawMemberOperation puts an operation into r and reports whether there is one.
func (w *World) drawMemberOperation(member int, r *message.Request) bool {
	op := w.members.draw(w.members.src, member)
	if op == nil || len(op) > w.validator.Limits().OpBytes {
		return false
	}
	r.Op = bytes.Clone(op)
	w.history = append(w.history, &Op{Client: w.sc.Clients + member, Input: bytes.Clone(op), Call: w.elapsed()})
	return true
}

func (w *World) submitMemberRequest(h *host, r *message.Request) {
	m := &w.members
	h.endOrder(false) // the new request may make that one inadmissible
	if m.last == nil {
		m.last = map[int]memberRequest{}
	}
	m.number++
	r.Number = m.number
	if r.Type != message.RequestOpen {
		r.Awaited = r.Number
	}
	w.issue(h.signer, r)
	m.last[h.at] = memberRequest{keyOf(r), h.life, w.elapsed()}
	h.submit(&message.Requests{List: []message.Request{*r}})
}
