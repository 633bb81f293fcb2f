package sim

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has a simulated replica serve events (spec W1, W4). They depend only on the numbers of the executed blocks,
// so they work with any application.

// emittedBy returns the number of the last event up to a block. Blocks emit none, one and three in turn.
func emittedBy(s message.Seq) uint64 { return uint64(s/3*4 + s%3/2) }

// eventAt returns an event. Some are long, so that answers reach their limit.
func eventAt(number uint64) message.Event {
	e := message.Event{Block: message.Seq((number + 3) / 4 * 3), Data: binary.BigEndian.AppendUint64(nil, number)}
	if number%4 == 1 {
		e.Block--
	}
	if number%32 == 7 || number%32 == 8 {
		e.Data = append(e.Data, make([]byte, message.EventMax-len(e.Data))...)
	}
	return e
}

// removedBy returns the last event that is removed once the given one has been emitted.
func (w *World) removedBy(last uint64) uint64 {
	const unwatched = 8 // events that are retained for certified reads alone
	return last - min(last, uint64(cmp.Or(w.sc.Watch, unwatched)))
}

// AdmitWatcher implements exec.EventSource.
func (*executor) AdmitWatcher(message.PublicKey) error { return nil }

// EventRange implements exec.EventSource.
func (x *executor) EventRange() (removed, last uint64, _ error) {
	last = emittedBy(x.seq)
	x.host.lastEvent = max(x.host.lastEvent, last)
	return x.host.w.removedBy(last), last, nil
}

// Event implements exec.EventSource.
func (x *executor) Event(number uint64) (message.Event, error) {
	if last := emittedBy(x.seq); number <= x.host.w.removedBy(last) || number > last {
		return message.Event{}, fmt.Errorf("it is not retained after block %d", x.seq)
	}
	return eventAt(number), nil
}

// onWatch handles a client's WATCH.
func (h *host) onWatch(c *simClient, m *message.Watch) {
	if h.servesReader(c, m, m.Epoch) {
		h.owed.watches[c] = m
		h.reads.AddWatch(c.key, m)
		h.serveReads()
	}
}

// serveWatch answers a WATCH or parks it.
func (h *host) serveWatch(c *simClient, p *reads.Pending, more func() bool) {
	switch m, err := h.app.AnswerWatch(p.Client, p.Watch, reads.Generation{Again: h.fix.again}, more); {
	case err != nil:
		h.w.fail("W1", fmt.Sprintf("replica %d cannot %v", h.at, err))
	case m == nil:
		h.w.Sometimes(watchParked, true)
		h.reads.Park(p, h.Connected)
	default:
		if h.owed.watches[c] == p.Watch {
			delete(h.owed.watches, c)
		}
		h.sendAnswers(c, m)
	}
}

// checkWatches checks that no WATCH waits in vain. The client's retransmissions would hide that.
func (h *host) checkWatches() {
	for _, c := range h.w.clients {
		if m := h.owed.watches[c]; m != nil && (!m.Wait || m.After < emittedBy(h.app.seq)) {
			h.w.fail("W1", fmt.Sprintf("replica %d has event %d, but does not answer client %d, which watches after event %d", h.at, emittedBy(h.app.seq), c.id, m.After))
		}
	}
}
