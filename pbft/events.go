package pbft

import "github.com/twothirds-bft/twothirds/pbft/message"

// EventSource may be implemented by an Application whose clients follow it with client.Watch (spec W1). Package state
// implements it.
//
// Events are part of the replicated state, so Digest and Snapshot must cover them. Execute numbers them from 1 without
// gaps, and may remove the oldest ones. An event never changes.
//
// The methods are never called concurrently with Execute, and must not change the state. If one panics, or if reading
// fails, the replica logs that, and clients get the events from the other replicas.
//
// A Durable application stores the events and their range in the block's atomic write.
type EventSource interface {
	// AdmitWatcher returns nil if a client may see all events. It is called before each batch, so a permission can be
	// revoked. The client gets the first 200 bytes of an error's text.
	AdmitWatcher(client message.PublicKey) error
	// EventRange returns the numbers of the last removed event and of the last emitted one. Both are 0 at first. While
	// clients wait, it is called after each block.
	EventRange() (removed, last uint64, err error)
	// Event returns an event with removed < number <= last. Its Block is the Seq of the block that emitted it. Its Data
	// has at most 64 KiB, and is copied before the next call of the application.
	Event(number uint64) (message.Event, error)
}
