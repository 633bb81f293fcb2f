package exec

import (
	"bytes"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// EventSource is pbft.EventSource.
type EventSource interface {
	AdmitWatcher(client message.PublicKey) error
	EventRange() (removed, last uint64, err error)
	Event(number uint64) (message.Event, error)
}

// eventsTogether is how many events are read before the driver is asked for more time.
const eventsTogether = 64

// AnswerWatch answers a WATCH from the state after the last block, for as long as more allows. It returns nil if the
// WATCH must wait for an event (spec W1). The driver logs an error, and sends the answer all the same.
func (x *Executor) AnswerWatch(client message.PublicKey, m *message.Watch, generation reads.Generation, more func() bool) (*message.Events, error) {
	answer := &message.Events{ID: m.ID, Seq: x.point.Seq}
	source := x.cfg.App.Events
	if source == nil {
		answer.Refusal = message.WatchUnsupported
		return answer, nil
	}
	call := extension.Call{Function: "AdmitWatcher", Client: client}
	if denied := x.cfg.App.CallHook(call, func() error { return source.AdmitWatcher(client) }); denied != nil {
		answer.Refusal, answer.Reason = message.WatchDenied, reads.Reason(denied)
		return answer, nil
	}
	var err error
	if answer.Removed, answer.Last, err = source.EventRange(); err == nil && m.After >= answer.Removed {
		answer.List, err = readEvents(source, m.After, answer.Last, more)
	}
	if err != nil && len(answer.List) == 0 {
		answer.Refusal = message.WatchFailed // without a reason, which may name local files
		return answer, err
	}
	if m.Wait && answer.Last <= m.After {
		return nil, nil
	}
	answer.Reason = generation.Encode()
	return answer, err
}

// readEvents returns copies of the first events in a range. With an error, it returns those that it could read.
func readEvents(source EventSource, after, last uint64, more func() bool) (list []message.Event, _ error) {
	for size := reads.GenerationBytes; after < last; after++ {
		event, err := source.Event(after + 1)
		if err != nil {
			return list, fmt.Errorf("read event %d: %w", after+1, err)
		}
		if len(event.Data) > message.EventMax {
			return list, fmt.Errorf("event %d has %d bytes, limit %d", after+1, len(event.Data), message.EventMax)
		}
		size += event.Size()
		if size > message.EventsMax {
			break
		}
		event.Data = bytes.Clone(event.Data)
		if list = append(list, event); len(list)%eventsTogether == 0 && !more() {
			break
		}
	}
	return list, nil
}
