package inject

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// face is the endpoint that the engine uses. Byzantine behaviour can be inserted between it and the links.
type face struct {
	*links
	engine transport.Handler
	lie    atomic.Pointer[lie] // nil while the replica is correct
}

// lie is an active Byzantine behaviour.
type lie struct {
	send    func(transport.Peer, transport.Frame) bool
	handler transport.Handler
	over    atomic.Bool
}

// Send implements transport.Endpoint.
func (f *face) Send(to transport.Peer, frame transport.Frame) bool {
	if l := f.lie.Load(); l != nil {
		return l.send(to, frame)
	}
	return f.links.Send(to, frame)
}

// hear is the handler of the endpoint.
func (f *face) hear(from transport.Peer, data []byte) {
	if l := f.lie.Load(); l != nil {
		l.handler(from, data)
		return
	}
	f.engine(from, data)
}

// corruption begins a Byzantine behaviour. It is called again after each restart, with Replica.mu held.
type corruption func(*face, *message.Door) *lie

// become replaces the Byzantine behaviour by c, which may be nil.
func (f *face) become(c corruption, door *message.Door) {
	f.honest()
	if c != nil {
		f.lie.Store(c(f, door))
	}
}

// honest ends the Byzantine behaviour. Messages that it has delayed are still sent.
func (f *face) honest() {
	if l := f.lie.Swap(nil); l != nil {
		l.over.Store(true)
	}
}

// Close implements transport.Endpoint.
func (f *face) Close() error {
	defer f.honest()
	return f.links.Close()
}

// witness is the endpoint of a behaviour. It counts the differences between what the engine and the behaviour send.
type witness struct {
	*links
	uncounted []message.Kind

	turn sync.Mutex           // held while the behaviour has a frame of the engine
	due  atomic.Pointer[sent] // that frame, until it is passed on
	// pieces has the data of the last piece for each peer, until it is passed on. Package host holds the pieces of a
	// proposal until it has all.
	pieces sync.Map
}

type sent struct {
	to   transport.Peer
	data []byte
}

// watch returns the function with which the engine sends through the behaviour.
func (w *witness) watch(behaviour transport.Endpoint) func(transport.Peer, transport.Frame) bool {
	return func(to transport.Peer, f transport.Frame) bool {
		w.turn.Lock()
		defer w.turn.Unlock()
		if isPiece(f.Data) {
			if _, withheld := w.pieces.Swap(to, string(f.Data)); withheld {
				w.count(f.Data)
			}
			return behaviour.Send(to, f)
		}
		w.due.Store(&sent{to, f.Data})
		ok := behaviour.Send(to, f)
		if w.due.Swap(nil) != nil {
			w.count(f.Data)
		}
		return ok
	}
}

// Send implements transport.Endpoint.
func (w *witness) Send(to transport.Peer, f transport.Frame) bool {
	if isPiece(f.Data) && w.pieces.CompareAndDelete(to, string(f.Data)) {
		return w.links.Send(to, f)
	}
	due := w.due.Load()
	if due == nil || due.to != to || !bytes.Equal(due.data, f.Data) || !w.due.CompareAndSwap(due, nil) {
		w.count(f.Data)
	}
	return w.links.Send(to, f)
}

// count counts a frame that the behaviour has withheld, changed or added.
func (w *witness) count(frame []byte) {
	if len(frame) == 0 || !slices.Contains(w.uncounted, message.Kind(frame[0])) {
		w.effects.Add(1)
	}
}

func isPiece(frame []byte) bool { return len(frame) > 0 && message.Kind(frame[0]) == message.KindPiece }
