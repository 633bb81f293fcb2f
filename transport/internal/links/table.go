package links

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/transport"
)

// Peer is the state that every transport keeps for one other endpoint. A transport embeds it in its own peer type.
type Peer struct {
	Key   transport.Peer
	Role  transport.Role // guarded by the table's lock
	Addr  string         // guarded by the table's lock
	Meter Meter

	receivers int           // receiving goroutines that have not returned; guarded by the table's lock
	handler   chan struct{} // holds one element while a goroutine may call Handler and OnUp for this peer
	ticket    Ticket
}

func (p *Peer) common() *Peer { return p } //nolint:unused // Table calls it through the type parameter

// AcquireHandler waits until the caller is the only goroutine that may call Handler and OnUp for this peer. The Handler
// may still be running for an earlier link. AcquireHandler returns false if done is closed first.
func (p *Peer) AcquireHandler(done <-chan struct{}) bool {
	select {
	case p.handler <- struct{}{}:
		return true
	case <-done:
		return false
	}
}

// ReleaseHandler undoes a successful AcquireHandler. A frame that has not arrived by then is lost.
func (p *Peer) ReleaseHandler() {
	p.Meter.Arriving.Store(false)
	<-p.handler
}

// Entry is a pointer to a transport's own peer type, which embeds Peer. The table calls Queue and Link with the lock
// held.
type Entry interface {
	common() *Peer

	// Queue returns the send queue of the peer's link, or nil if the link is down.
	Queue() *Queue

	// Link returns Connected and the queue lengths of the peer's link. It may also set Addr and LastErr, which then
	// take precedence over the values in Peer.
	Link() transport.Link

	// End ends the peer's link, if it has one, and returns once its queue is closed. The lock is not held.
	End(why transport.Reason)
}

// Table holds the peers of one endpoint. It decides which keys are admitted and in which role, and implements the
// methods of an endpoint that do not depend on the kind of connection.
//
// A method whose name ends in Locked requires the write lock, unless it says otherwise. A transport may use the same
// lock for its own state.
type Table[P Entry] struct {
	sync.RWMutex

	Peers   map[transport.Peer]P // guarded by the lock; only the table modifies it
	Clients int                  // number of peers whose role is Client; guarded like Peers
	Refused ReasonCounts
	Changed Signal // raised when a link to a member comes up, goes down or is refused

	self       transport.Peer
	cfg        transport.Config          // Limits.ClientsMax is guarded by the lock
	allowed    func(transport.Peer) bool // set by SetClientsLocked
	dialOnly   bool
	newPeer    func() P
	admission  Admission
	backlog    backlog
	introducer atomic.Pointer[transport.Introducer]
}

// NewTable returns an empty table. The defaults of cfg.Limits must have been applied. The table ignores cfg.Members:
// pass them to SetMembersLocked. dialOnly is true for an endpoint that accepts no connections.
func NewTable[P Entry](self transport.Peer, cfg transport.Config, dialOnly bool, newPeer func() P) *Table[P] {
	t := &Table[P]{
		Peers: make(map[transport.Peer]P), Changed: NewSignal(),
		self: self, cfg: cfg, dialOnly: dialOnly, newPeer: newPeer,
	}
	budget := cfg.Limits.ClientBacklogBytesMax
	t.backlog = backlog{limit: int64(budget), shed: t.shed, line: newLine(budget, cfg.Limits.ClientFrameBytesMax)}
	return t
}

// Compare orders keys by their bytes.
func Compare(a, b transport.Peer) int { return bytes.Compare(a[:], b[:]) }

// CheckMembers returns an error if an endpoint that accepts no connections is among its own members.
func CheckMembers(self transport.Peer, members map[transport.Peer]string, dialOnly bool) error {
	if _, ok := members[self]; ok && dialOnly {
		return fmt.Errorf("%w: a member must accept connections", transport.ErrConfig)
	}
	return nil
}

// FrameBytesMax returns the size of the largest frame that a sender of the given role may send.
func (t *Table[P]) FrameBytesMax(sender transport.Role) int {
	if sender == transport.Client {
		return t.cfg.Limits.ClientFrameBytesMax
	}
	return t.cfg.Limits.FrameBytesMax
}

// Send implements transport.Endpoint.Send.
func (t *Table[P]) Send(to transport.Peer, f transport.Frame) bool {
	t.RLock()
	entry, known := t.Peers[to]
	var queue *Queue
	if known {
		queue = entry.Queue()
	}
	t.RUnlock()
	if !known {
		t.Refused.Add(transport.ReasonNoLink, 1)
		return false
	}
	p, sender := entry.common(), transport.Member
	if t.dialOnly {
		sender = transport.Client
	}
	t.admission.Sent(&p.ticket, &f)
	reason := transport.ReasonNoLink
	switch {
	case len(f.Data) == 0 || len(f.Data) > t.FrameBytesMax(sender) || f.Class > transport.Bulk:
		reason = transport.ReasonFrame
	case queue != nil:
		switch queue.Put(f) {
		case Queued:
			t.tryShed(queue)
			return true
		case Superseded:
			p.Meter.Superseded.Add(1)
			t.tryShed(queue)
			return true
		case Full:
			reason = transport.ReasonQueueFull
		}
	}
	p.Meter.Dropped.Add(1)
	t.Refused.Add(reason, 1)
	return false
}

// tryShed ends links if a frame for a client has made the backlog too large. Send must not block, so tryShed does not
// wait for another goroutine that is doing so.
func (t *Table[P]) tryShed(q *Queue) {
	if q.shared != nil && t.backlog.exceeded() && t.backlog.shedding.TryLock() {
		defer t.backlog.shedding.Unlock()
		t.shed()
	}
}

// Links implements transport.Endpoint.Links.
func (t *Table[P]) Links() []transport.Link {
	var out []transport.Link
	t.RLock()
	for _, entry := range t.Peers {
		if l, listed := t.describe(entry); listed {
			out = append(out, l)
		}
	}
	t.RUnlock()
	slices.SortFunc(out, func(a, b transport.Link) int { return Compare(a.Peer, b.Peer) })
	return out
}

// Link returns the link to one peer. It returns false if Links would not list it.
func (t *Table[P]) Link(key transport.Peer) (transport.Link, bool) {
	t.RLock()
	defer t.RUnlock()
	if entry, known := t.Peers[key]; known {
		return t.describe(entry)
	}
	return transport.Link{}, false
}

// Target returns the address at which to dial a member now.
func (t *Table[P]) Target(key transport.Peer) string {
	l, _ := t.Link(key)
	return l.Target()
}

// describe returns the state of a peer's link. A client without a link is not listed.
func (t *Table[P]) describe(entry Entry) (l transport.Link, listed bool) {
	l, p := entry.Link(), entry.common()
	l.Peer, l.Role, l.Dialled = p.Key, p.Role, p.Addr
	if p.Role == transport.Member && t.cfg.Override != nil {
		l.Override = t.cfg.Override(p.Key)
	}
	l.Addr = cmp.Or(l.Addr, l.Target())
	p.Meter.Report(&l)
	return l, l.Connected || p.Role == transport.Member
}

// SetMembersLocked replaces the members (spec G11). It returns the peers whose role has changed. The caller must end
// their links, because the limits of a link depend on the role.
func (t *Table[P]) SetMembersLocked(members map[transport.Peer]string) (changed []P) {
	for key, entry := range t.Peers {
		p := entry.common()
		switch _, member := members[key]; {
		case member && p.Role == transport.Client:
			p.Role = transport.Member
			t.Clients--
			t.admission.Release(&p.ticket)
			changed = append(changed, entry)
		case !member && p.Role == transport.Member:
			p.Role = transport.Client
			t.Clients++
			t.removeIfUnused(p)
			changed = append(changed, entry)
		}
	}
	for key, addr := range members {
		if key == t.self {
			continue
		}
		if _, known := t.Peers[key]; !known {
			t.Peers[key] = t.newEntry(key, transport.Member)
		}
		t.Peers[key].common().Addr = addr
	}
	return changed
}

func (t *Table[P]) newEntry(key transport.Peer, role transport.Role) P {
	entry := t.newPeer()
	p := entry.common()
	p.Key, p.Role, p.handler = key, role, make(chan struct{}, 1)
	return entry
}

// SetClientsLocked replaces the filter for clients and, unless limit is zero, Limits.ClientsMax. It returns the known
// clients that admit rejects. The caller must end their links.
func (t *Table[P]) SetClientsLocked(admit func(transport.Peer) bool, limit int) (rejected []P, err error) {
	if err := (transport.Limits{ClientsMax: limit}).Validate(); err != nil {
		return nil, err
	}
	t.allowed, t.cfg.Limits.ClientsMax = admit, cmp.Or(limit, t.cfg.Limits.ClientsMax)
	for key, entry := range t.Peers {
		if p := entry.common(); p.Role == transport.Client && admit != nil && !admit(key) {
			t.admission.Release(&p.ticket)
			rejected = append(rejected, entry)
		}
	}
	return rejected, nil
}

// Full reports whether the endpoint has reached its limit of clients.
func (t *Table[P]) Full() bool {
	t.RLock()
	defer t.RUnlock()
	return t.Clients >= t.cfg.Limits.ClientsMax
}

// AdmitLocked decides whether to accept a connection that has authenticated as key (spec D1). If the connection is
// refused, the reason is not zero. Otherwise AdmitLocked returns the peer, and for a client the caller must call
// AttachLocked before it releases the lock. If evicted is not nil, the caller must end the link of that provisional
// client.
func (t *Table[P]) AdmitLocked(key transport.Peer, source netip.Prefix) (admitted, evicted P, reason transport.Reason) {
	var none P
	entry, known := t.Peers[key]
	switch {
	case key == t.self:
		return none, none, transport.ReasonIdentity
	case known && entry.common().Role == transport.Member:
		return entry, none, 0
	case t.cfg.Admit != nil && !t.cfg.Admit(key) || t.allowed != nil && !t.allowed(key):
		return none, none, transport.ReasonNotAdmitted
	case !known:
		entry = t.newEntry(key, transport.Client)
	}
	victim, ok := t.admission.Admit(&entry.common().ticket, key, source, t.Clients, t.cfg.Limits.ClientsMax)
	if !ok {
		return none, none, transport.ReasonClientsFull
	}
	if victim != nil {
		evicted = t.Peers[*victim]
	}
	if !known {
		t.Peers[key] = entry
		t.Clients++
	}
	return entry, evicted, 0
}

// AttachLocked records that a link to p has come up, and returns the link's send queue. The caller must start one
// receiving goroutine, which calls ReceiverDone when it returns.
func (t *Table[P]) AttachLocked(p *Peer) *Queue {
	p.receivers++
	p.Meter.Ups.Add(1)
	t.NoteChange(p.Role)
	if p.Role == transport.Client {
		return NewQueue(t.cfg.Limits.ClientQueueBytesMax, t.cfg.Limits.QueueFramesMax).forClient(&t.backlog)
	}
	return NewQueue(t.cfg.Limits.QueueBytesMax, t.cfg.Limits.QueueFramesMax)
}

// Detach records that a link to p has ended with err. It closes the link's send queue and counts the frames in it as
// lost (spec S2).
func (t *Table[P]) Detach(p *Peer, queue *Queue, err error) {
	lost := queue.Close()
	p.Meter.Dropped.Add(uint64(lost))
	p.Meter.Fail(err)
	t.Refused.Add(transport.ReasonLost, lost)
}

// NoteChange raises Changed if the link that has changed is to a member.
func (t *Table[P]) NoteChange(role transport.Role) {
	if role == transport.Member {
		t.Changed.Raise()
	}
}

// ReceiverDone records that the receiving goroutine of a link has returned, which may be long after the link ended.
func (t *Table[P]) ReceiverDone(p *Peer) {
	t.Lock()
	defer t.Unlock()
	p.receivers--
	t.removeIfUnused(p)
}

// removeIfUnused removes a client that has no receiving goroutine. A client is kept while its Handler runs, so that a
// new link of the same key waits for that call.
func (t *Table[P]) removeIfUnused(p *Peer) {
	if entry, known := t.Peers[p.Key]; known && entry.common() == p && p.Role == transport.Client && p.receivers == 0 {
		delete(t.Peers, p.Key)
		t.admission.Release(&p.ticket)
		t.Clients--
	}
}
