package message

// Limits of events, in bytes (spec W1).
const (
	EventMax  = 64 << 10  // the data of one event
	EventsMax = 128 << 10 // the sum of Event.Size in one message
)

// Event is an entry in the sequence of events that an application offers to watching clients.
type Event struct {
	Block Seq // that emitted it
	Data  []byte
}

// Size returns the length of the event's encoding.
func (e Event) Size() int { return 12 + len(e.Data) }

// Watch asks a replica for events, and replaces the client's earlier Watch (spec W1). It is not signed: the link
// authenticates the client.
type Watch struct {
	Cluster Digest // another cluster may have the same members, and its events must not count
	Epoch   Epoch
	ID      uint64 // is returned with the events
	After   uint64 // the number of the last event that the client has
	Wait    bool   // the replica does not answer until it has a later event, unless it refuses
}

// Events is a replica's response to a Watch.
type Events struct {
	ID      uint64
	Seq     Seq // the last block that the replica had executed
	Refusal WatchRefusal
	Reason  []byte // the text of the application's error if the replica refuses, and otherwise its generation (spec W6)

	Removed, Last uint64  // the replica has the events after Removed, up to and including Last
	List          []Event // the first ones after Watch.After; empty if the replica lacks the next one
}

// WatchRefusal says why a replica does not serve a Watch. It is 0 if the replica does.
type WatchRefusal uint32

// The refusals.
const (
	WatchUnsupported WatchRefusal = 1 // the application has no events
	WatchDenied      WatchRefusal = 2 // the application does not admit the client
	WatchFailed      WatchRefusal = 3 // the application cannot read its events
)

// Kind implements Message.
func (*Watch) Kind() Kind { return KindWatch }

// Kind implements Message.
func (*Events) Kind() Kind { return KindEvents }
