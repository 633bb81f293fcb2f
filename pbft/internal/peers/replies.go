package peers

import (
	"math"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Replies collects the replies of a block by client, so that each client receives one frame (spec X2). Only one
// goroutine may use it.
type Replies struct {
	set     *Set
	batches []replyBatch // in the order of the clients' first replies; the elements beyond len(index) are free
	index   map[message.PublicKey]int
	frame   message.Replies // reused by sendFrame
	held    int             // bytes of the results that were added since all batches were last sent
}

// NewReplies returns an empty collection of replies.
func (s *Set) NewReplies() *Replies { return &Replies{set: s, index: make(map[message.PublicKey]int)} }

// replyBatch holds the replies to one client.
type replyBatch struct {
	to       message.PublicKey
	list     []message.Reply
	served   bool // a reply has the result of an operation, which establishes the client (spec D1)
	size     int  // approximate encoded size of list
	frameMax int  // upper bound of a frame that the client's queue may still take, after it refused one
}

// batchBytes is the size at which a batch is sent. Queues to clients are short, and a frame that does not fit is lost.
const batchBytes = 64 << 10

// partsBytes bounds the parts of long results that are sent at once. The client asks for the next ones when it has
// these (spec X2), so it receives them as fast as it reads, in few round trips.
const partsBytes = 256 << 10

// heldBytes is the size of the results at which all batches are sent, so that the memory for a block's replies does not
// grow with the number of its clients (spec D1).
const heldBytes = 4 << 20

// batchKept is the greatest capacity, in replies, that an empty batch keeps.
const batchKept = 256

// Add adds the reply to a request to its client's batch, or delivers it if the client is this process. The results of a
// bundle's operations before number from are left out, because the client has them.
func (m *Replies) Add(q *message.Request, reply message.Reply, from int) {
	reply.Replica, reply.Number = m.set.cfg.Self, q.Number
	if q.Client == m.set.cfg.Key {
		own := reply // a copy, since the call would make every reply escape to the heap
		m.set.cfg.Local(q, &own)
		return
	}
	if _, member := m.set.Member(q.Client); member {
		return // a member submits at its own replica, which tells it the result
	}
	if reply.Request.IsZero() {
		reply.Request = q.SignedDigest(m.set.cfg.Cluster)
	}
	if m.held > heldBytes {
		m.sendBatches()
	}
	m.held += len(reply.Result) // a part keeps the results of its whole bundle in memory
	l := m.batch(q.Client)
	l.served = l.served || reply.Code == message.ReplyOK && q.Type != message.RequestOpen
	if !q.Type.Bundled() || reply.Code != message.ReplyOK {
		m.addTo(l, reply, batchBytes)
		return
	}
	parts := message.PartsFrom(reply.Result, from)
	reply.Result, parts = message.CutPart(parts)
	m.addTo(l, reply, batchBytes)
	for len(parts) > 0 {
		reply.Result, parts = message.CutPart(parts)
		if l.size+reply.Size() > partsBytes {
			return
		}
		m.addTo(l, reply, partsBytes)
	}
}

// addTo adds a reply to a batch, which it sends first if it would exceed most bytes. A reply that is too long for the
// client's queue is left out, so that a client that does not read costs the executor little.
func (m *Replies) addTo(l *replyBatch, reply message.Reply, most int) {
	size := reply.Size()
	if l.size+size > min(l.frameMax, most) && len(l.list) > 0 {
		m.sendBatch(l)
	}
	if size <= l.frameMax {
		l.list, l.size = append(l.list, reply), l.size+size
	}
}

func (m *Replies) batch(to message.PublicKey) *replyBatch {
	i, ok := m.index[to]
	if !ok {
		i = len(m.index)
		m.index[to] = i
		if i == len(m.batches) {
			m.batches = append(m.batches, replyBatch{})
		}
		m.batches[i].to, m.batches[i].frameMax, m.batches[i].served = to, math.MaxInt, false
	}
	return &m.batches[i]
}

// Connected reports whether a key is that of this process, or of a client that has a link.
func (m *Replies) Connected(client message.PublicKey) bool {
	if _, member := m.set.Member(client); member {
		return client == m.set.cfg.Key
	}
	return linkTo(m.set.net, client).Connected
}

// Flush sends all batches, and forgets what it has learned about the clients' queues.
func (m *Replies) Flush() {
	m.sendBatches()
	clear(m.index)
}

func (m *Replies) sendBatches() {
	for i := range len(m.index) {
		m.sendBatch(&m.batches[i])
	}
	m.held = 0
}

// sendBatch sends a batch, or as much of it as the client's queue takes: the client asks again for the rest. A result
// that never fits is replaced by a reply that says so.
func (m *Replies) sendBatch(l *replyBatch) {
	for list := l.list; len(list) > 0; list = list[:len(list)/2] {
		frame, taken := m.sendFrame(l, list)
		if taken {
			break
		}
		if len(list) == 1 && m.tooLong(l, frame) {
			list[0].Cut()
			m.sendFrame(l, list)
			break
		}
		l.frameMax = len(frame) / 2
	}
	clear(l.list)
	l.list, l.size = l.list[:0], 0
	if cap(l.list) > batchKept {
		l.list = nil
	}
}

// sendFrame sends replies in one frame and reports whether the client's queue took it. The frame is nil if the replies
// are too long for any frame.
func (m *Replies) sendFrame(l *replyBatch, list []message.Reply) (frame []byte, taken bool) {
	m.frame = message.Replies{View: message.View(m.set.view.Load()), List: list}
	frame, err := wire.Append(nil, &m.frame)
	return frame, err == nil && m.send(l, frame)
}

func (m *Replies) send(l *replyBatch, frame []byte) bool {
	f := frameOf(message.KindReply, frame)
	f.Provisional = !l.served
	return m.set.net.Send(l.to, f)
}

// tooLong reports whether a frame is too long for a client's link. The limits are known to the endpoint only
// (transport.Limits), so the frame is too long if the link refuses it again while its queue is empty. A frame of
// batchBytes always fits.
func (m *Replies) tooLong(l *replyBatch, frame []byte) bool {
	switch {
	case len(frame) == 0:
		return true
	case len(frame) <= batchBytes:
		return false
	}
	link := linkTo(m.set.net, l.to)
	return link.Connected && link.QueuedBytes == 0 && !m.send(l, frame)
}
