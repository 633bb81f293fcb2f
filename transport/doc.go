// Package transport defines the links between replicas and from clients to replicas. A link carries opaque frames
// between two public keys. Package tcp implements links over TLS 1.3, package memory implements them within one
// process, and package transporttest tests any implementation.
//
// # Overview
//
// An [Endpoint] is one process's end of all its links. A link joins two [Peer]s, each identified by its Ed25519 public
// key alone. The peers in [Config.Members] are members: the endpoint maintains a link to each of them until it is
// closed. Any other key that connects is a client: it is admitted up to a limit, answered over the link that it opened,
// and forgotten when that link goes down.
//
//	e, err := tcp.New(tcp.Config{
//		Config:   transport.Config{Members: addresses, Handler: inbox, OnUp: resend},
//		Key:      key,
//		Listener: listener, // nil for a client
//	})
//	...
//	e.Send(peer, transport.Frame{Slot: prepareSlot, Data: vote})     // replaces an older vote
//	e.Send(peer, transport.Frame{Class: transport.Bulk, Data: body}) // sent after the votes
//
// # Guarantees
//
// The sender is authenticated. The other end of the connection has proved that it holds the key that is passed to
// [Handler] and OnUp. The engine relies on this for messages that are valid only on their signer's own link (spec N8).
// A dialler accepts only the key of the member that it has dialled, whoever answers at that address.
//
// A receiver enforces its own [Limits] on the size of frames, because a faulty sender ignores them. No larger frame
// reaches the Handler.
//
// Frames arrive whole and unaltered or not at all, and within a class in the order of sending, except as [Frame.Yields]
// and [Frame.Urgent] allow. A frame accepted by Send is lost only if its link goes down, it becomes obsolete, or a
// newer frame of its slot supersedes it. The transport resends nothing: it calls OnUp at both ends of every new link,
// and the engines resend their newest messages (spec S2, S3).
//
// Send never blocks, and a slow peer delays no other peer (spec D1, D2). Each peer's queues are bounded in bytes and in
// frames. A frame that does not fit is dropped and counted. A queue holds only the newest frame of each [Frame.Slot],
// at the position of the frame that it replaced. Votes overtake block bodies: a control frame waits for at most 64 KiB
// of bulk data. Neither class starves the other, because the writer takes up to 64 KiB of each in turn.
//
// A slow Handler applies backpressure, through the network's flow control, only to the peer whose frame it is
// processing. The exception is that the long frames of all clients wait while the Handlers for clients together hold more
// than [Limits.ClientBacklogBytesMax]. For each peer, at most one call of Handler or OnUp runs at a time, even across
// reconnects.
//
// # Limitations
//
// When Send returns true, the frame has only been queued. Even a TCP acknowledgement does not show that it was
// processed, because the kernel of a stopped process still acknowledges data. Only an answer from the other engine
// does.
//
// A link stays up as long as the other process reads and sends pings. Only the engine's own status messages show
// whether it makes progress.
//
// Close does not flush queues. Each process needs its own key: two processes with the same key keep replacing each
// other's links.
//
// # Dialling
//
// Either member may dial. The member with the smaller key dials immediately. The other one dials only after the link
// has been down for a while. It is therefore enough that one end can reach the other, for example through a firewall
// that allows only outgoing connections. If both dial at the same time, the connection from the smaller key becomes the
// link, and the other is closed before any frame is sent on it. In all other cases a newer connection replaces the
// older one of the same key, because a peer dials only after it has given up its link.
//
// An endpoint treats every key that is not among its members as a client. This includes a new member while only one of
// the two ends has learned of the membership change (spec G11). Once both have, the link is established again.
//
// # Client admission
//
// [Config.Admit] decides which keys may connect, and [Limits.ClientsMax] how many. Both implementations have a method
// SetClients that restricts the keys further and changes the limit while the endpoint runs.
//
// A client is provisional until the engine sends it a frame that is not marked [Frame.Provisional]. Nothing that the
// client itself sends changes this. At the limit, a new client evicts the oldest provisional client of the source
// address that has the most provisional clients. That client is protected for its first second if its address has fewer
// than 64 provisional clients and at most one more than the new client's address. If no client can be evicted, the new
// client is refused. An evicted or refused client is told the reason (spec D1).
//
// A refused key may be that of a member which this end does not know yet, or of one that does not know of its removal.
// Both implementations therefore have a method SetIntroducer, for a short exchange on such a connection. See
// [Introducer]. No frame of it reaches the Handler.
//
// # Monitoring
//
// [Endpoint.Links] returns every link with its queue, counters and last error. Both implementations have a method
// Refused, which counts by [Reason] the frames that were dropped, the connections that were refused and the links that
// went down. The transport reports faults of peers in no other way, and logs nothing. Both also have a method Link,
// which returns one link in constant time, and a method Changed, which signals that a link to a member came up or
// failed.
package transport
