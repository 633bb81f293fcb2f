package statesync

import "github.com/twothirds-bft/twothirds/pbft/message"

// CompactionOverdue says what holds back a log that should have been compacted by now. It returns "" for any other log.
func (e *Service) CompactionOverdue() string {
	if e == nil {
		return ""
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	first := e.store.First()
	if !e.machine.CompactionOverdue(first, e.store.Size()) {
		return ""
	}
	from, why := e.machine.Floor(message.Seq(e.resumeAfter.Load()))
	if from > first { // see carryOutKeeper
		return "a snapshot's certificate cannot be written, or no snapshot has passed its test"
	}
	return why
}
