package exec

import (
	"bytes"
	"errors"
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
	if denied := x.admitWatcher(client); denied != nil {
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

func (x *Executor) admitWatcher(client message.PublicKey) error {
	call := extension.Call{Function: "AdmitWatcher", Client: client}
	return x.cfg.App.CallHook(call, func() error { return x.cfg.App.Events.AdmitWatcher(client) })
}

var (
	errUnreadable = errors.New("the application cannot read its events") // the cause may name local files
	errNoRange    = errors.New("this replica lacks some of these events, or they do not fit into one answer")
)

// answerAboutEvents returns the encoded answer to a query of message.TopicPosition or message.TopicEvents (spec W9).
func (x *Executor) answerAboutEvents(client message.PublicKey, topic message.Topic, query []byte) []byte {
	source := x.cfg.App.Events
	if source == nil {
		return reads.Unsupported(query)
	}
	answer := reads.Encode(nil, errUnreadable)
	x.cfg.GuardEvents(func() error {
		if denied := x.admitWatcher(client); denied != nil {
			answer = reads.Encode(nil, denied)
			return nil
		}
		removed, last, err := source.EventRange()
		if err != nil {
			return err
		}
		position := reads.Position{Generation: x.cfg.Generation, Removed: removed, Last: last}
		if topic == message.TopicPosition {
			answer = reads.Encode(position.Encode(), nil)
			return nil
		}
		answer, err = answerRange(source, position, query)
		return err
	})
	return answer
}

// answerRange returns an encoded answer with all the events that a query names, or with none.
func answerRange(source EventSource, have reads.Position, query []byte) ([]byte, error) {
	r, ok := reads.ParseRange(query)
	if !ok || r.Generation != have.Generation || r.After < have.Removed || r.Last > have.Last {
		return reads.Encode(nil, errNoRange), nil
	}
	list, err := readEvents(source, r.After, r.Last, func() bool { return true })
	if uint64(len(list)) < r.Last-r.After {
		return reads.Encode(nil, errNoRange), err
	}
	return reads.Encode(reads.EncodeEvents(list), nil), nil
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
