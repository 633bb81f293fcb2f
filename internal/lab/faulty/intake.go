package faulty

import (
	"bytes"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Intake decides when a faulty member's engine gets each request. Calls of Split must not overlap.
type Intake struct {
	Member *Member

	// victim is the lowest key of a connected client. Faulty members thus agree on it without talking to each other.
	victim *message.PublicKey
	// ramp is the time.Duration that Member.Ramp adds at present. The behaviour sets it, perhaps in another goroutine.
	ramp atomic.Int64
}

// Part holds requests that the engine gets after the same delay.
type Part struct {
	Requests *message.Requests
	Delay    time.Duration
}

// Split divides a message from a client (direct) or a member by delay, and leaves out the omitted requests.
func (in *Intake) Split(m *message.Requests, direct bool) (parts []Part) {
	for k, q := range m.List {
		if direct && (in.victim == nil || bytes.Compare(q.Client[:], in.victim[:]) < 0) {
			in.victim = new(q.Client)
		}
		overdue := m.Overdue && k == 0
		delay := in.delay(q.Client, direct, overdue)
		if delay == Omit {
			continue
		}
		i := slices.IndexFunc(parts, func(p Part) bool { return p.Delay == delay })
		if i < 0 {
			i = len(parts)
			parts = append(parts, Part{&message.Requests{Overdue: overdue, From: m.From}, delay})
		}
		parts[i].Requests.List = append(parts[i].Requests.List, q)
	}
	return parts
}

func (in *Intake) delay(client message.PublicKey, direct, overdue bool) time.Duration {
	switch m := in.Member; {
	case m.Client != 0 && in.victim != nil && client == *in.victim:
		return m.Client
	case direct:
		return m.Direct + time.Duration(in.ramp.Load())
	case overdue:
		return m.Overdue
	default:
		return m.Forwarded
	}
}
