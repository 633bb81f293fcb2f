package state

import (
	"encoding/binary"
	"errors"
	"iter"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// eventLog describes the retained events. It is the value of eventsKey.
type eventLog struct {
	removed, last        uint64 // the events between these numbers, including last, are retained
	bytes                uint64 // their total length
	keepCount, keepBytes uint64
}

func (l *eventLog) fields() [5]*uint64 {
	return [...]*uint64{&l.removed, &l.last, &l.bytes, &l.keepCount, &l.keepBytes}
}

func (v *View) eventLog() (l eventLog) {
	stored := v.get(eventsKey)
	if stored == nil {
		return eventLog{keepCount: 1_000_000, keepBytes: 64 << 20}
	}
	for i, field := range l.fields() {
		*field = binary.BigEndian.Uint64(stored[8*i:])
	}
	return l
}

func (tx *Tx) setEventLog(l eventLog) {
	stored := make([]byte, 0, 8*len(l.fields()))
	for _, field := range l.fields() {
		stored = binary.BigEndian.AppendUint64(stored, *field)
	}
	tx.put(eventsKey, stored)
}

// blockBytes is the length of the number of its block, with which a stored event begins.
const blockBytes = 8

func eventKey(number uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte(eventPrefix), number))
}

// Emit appends an event and returns its number. Events are part of the replicated state, and are numbered from 1
// without gaps.
func (tx *Tx) Emit(event []byte) uint64 {
	tx.limit("an event", len(event), EventMax)
	tx.charge(len(event))
	l := tx.eventLog()
	l.last, l.bytes = l.last+1, l.bytes+uint64(len(event))
	tx.put(eventKey(l.last), append(binary.BigEndian.AppendUint64(make([]byte, 0, blockBytes+len(event)), uint64(tx.block.Seq)), event...))
	// The work is in proportion to the new event, so that a lowered retention does not remove all others at once.
	for work := 2 * (len(event) + overhead); work > 0 && l.removed+1 < l.last && (l.last-l.removed > l.keepCount || l.bytes > l.keepBytes); {
		l.removed++
		size := tx.put(eventKey(l.removed), nil) - blockBytes
		tx.spend(size+overhead, 0) // a short event may remove a long one
		l.bytes, work = l.bytes-uint64(size), work-size-overhead
	}
	tx.setEventLog(l)
	return l.last
}

// KeepEvents sets how many events are retained, and their total length. The default is a million events and 64 MiB. The
// setting is part of the state, so call it from Config.Migrate or from an operation.
//
// While either bound is exceeded, each new event removes some of the oldest ones. The newest event always stays.
func (tx *Tx) KeepEvents(count, bytes uint64) {
	tx.charge(0)
	l := tx.eventLog()
	l.keepCount, l.keepBytes = count, bytes
	tx.setEventLog(l)
}

// Events yields the retained events with a number of at least from, in order.
func (v *View) Events(from uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		l := v.eventLog()
		v.loop(v.db().Range, eventKey(max(from, l.removed+1)), eventKey(l.last+1), func(number string, event []byte) bool {
			return yield(binary.BigEndian.Uint64([]byte(number)), event[blockBytes:])
		})
	}
}

// LastEvent returns the number of the last event, or 0. If a query returns it together with the state, the client can
// watch exactly the later changes.
func (v *View) LastEvent() uint64 {
	v.countRead(0)
	return v.eventLog().last
}

// AdmitWatcher implements pbft.EventSource.
func (s *Store) AdmitWatcher(client message.PublicKey) (err error) {
	if s.cfg.AdmitWatcher == nil {
		return errors.New("state.Config.AdmitWatcher is not set")
	}
	s.view(func(v *View) {
		v.readLimit = v.queryReadLimit()
		s.running.begin(extension.Call{Function: "AdmitWatcher", Client: client})
		defer s.running.end()
		err = v.catch(func() error { return s.cfg.AdmitWatcher(v, client) })
	})
	return err
}

// EventRange implements pbft.EventSource.
func (s *Store) EventRange() (removed, last uint64, err error) {
	var l eventLog
	s.view(func(v *View) { l = v.eventLog() })
	return l.removed, l.last, nil
}

// Event implements pbft.EventSource. The caller must not change the data.
func (s *Store) Event(number uint64) (message.Event, error) {
	var stored []byte
	s.view(func(v *View) { stored = v.get(eventKey(number)) })
	if stored == nil {
		return message.Event{}, errors.New("state: the event is not retained")
	}
	return message.Event{Block: message.Seq(binary.BigEndian.Uint64(stored)), Data: stored[blockBytes:]}, nil
}
