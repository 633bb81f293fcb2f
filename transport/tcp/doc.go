// Package tcp implements transport endpoints over TCP with TLS 1.3. Package twothirds sets it up from the configuration
// files. A program that calls pbft.Start or client.New itself passes them the result of [Connect]. To run links over
// a shared port, a proxy or a stream, give [New] a Config with your own Listener and Dial.
//
// # Authentication
//
// Both ends present a certificate, generated in memory at startup, that carries their Ed25519 public key. TLS proves
// that they hold the private key. Nothing else in a certificate has any authority: there is no certificate authority,
// and validity times are ignored. The dialler accepts only the key of the member that it dials; the accepting end takes
// the key as the peer's identity. Only TLS 1.3 with the application protocol "twothirds/1" is accepted. There are no
// session tickets, so each connection proves its key again. The same keys may sign the cluster's messages, because the
// data that TLS signs begins with 64 spaces and a context string of its own (RFC 8446, section 4.4.3).
//
// TLS verifies signatures by the rules of the standard library, while votes are verified under ZIP-215 (spec D3). The
// two may disagree on a signature that the key's holder crafted for this purpose. That does no harm, because the
// signature in a handshake affects one connection at one end and is never forwarded.
//
// After it has authenticated and admitted a connection, the accepting end sends an empty frame, the welcome. Only then
// does the dialler treat the link as up. If the connection is refused, the accepting end sends the reason instead. An
// introduction may follow (see transport.Introducer), within the deadline and the other limits of the handshake.
//
// # Wire format
//
// Within TLS there is a sequence of slices of up to 64 KiB, each behind a header of four bytes: the class in the top
// bit and, in the rest, how many bytes of the frame are still to come, this slice included. Slices of the two classes
// may alternate. A header with zero bytes to come is a ping. The announced size is checked before anything is
// allocated, and memory is allocated in steps as the bytes arrive: a header that announces 4 MiB costs 256 KiB from a
// member, 16 KiB from a client.
//
// Urgent frames are a third class, whose headers begin with the bits 01. They are sent as such only to an end whose
// certificate names the unit "urgent-slices". Any other end, as on a link without TLS, gets them as bulk frames.
//
// # Denial of service
//
// Anyone who can reach the port can cause handshakes. Unauthenticated connections are bounded in number and in time. At
// the bound, a new connection replaces the oldest one from the address that has the most, so holding connections open
// achieves nothing. The dialler may send 8 KiB during the TLS handshake. An admitted key costs a link, its queues and
// three frames, all of which are bounded (see transport.Limits). Unknown clients that the engine has served can use up
// Limits.ClientsMax. If that matters, make Config.Admit accept only known clients. The worst that a member can do to a
// link is to end it. The member is then dialled again at intervals of up to Config.BackoffMax.
//
// The unfinished frames and unsent replies of all clients share one budget, Limits.ClientBacklogBytesMax. When it is
// exhausted, the links that have gone longest without moving a slice of what they hold are ended.
//
// # Many clients
//
// Source addresses take turns with their client handshakes, which together use at most half of the processors.
// Connections beyond Config.PendingMax are closed before any work is spent on them, and so are those that have waited
// for half of Config.HandshakeTimeout. Their clients dial again with jittered exponential backoff. A member identifies
// itself with a signed pass in its first message, so its handshake does not wait for those of clients. The clients of
// one process make at most 32 concurrent dials to one address. An endpoint with more than 256 clients negotiates with
// each of them a ping interval that is eight times as long (spec D2).
//
// # When a link ends
//
// Link.LastErr and [Endpoint.Refused] give the reason. If nothing is received for IdleTimeout, not even a ping, the
// peer's process is stopped or the network is down. If a write does not complete within WriteTimeout, or bytes stay
// unacknowledged or unsent for UserTimeout, the peer is not reading. So if a Handler blocks while its peer keeps
// sending, the link ends after the shorter of these two timeouts. A broken connection is noticed immediately.
//
// A link also ends when it has carried Config.KeyBytesMax, and the next one has new keys. Frames in flight are lost as
// with any link, and the engine resends its messages.
//
// # Costs
//
// A link to a member has a reading and a writing goroutine. A link to a client has only a reading one, and shares the
// endpoint's writers. Buffers are borrowed for one read or write. A link with a client at either end uses TLS records
// of 3 KiB, because crypto/tls never shrinks its own buffer. A faulty client that sends larger records can make that
// buffer take up to 30 KB more. Frames belong to the Handler, and are allocated one by one. On Windows, and over a
// connection that is not a *net.TCPConn, a link also keeps a read buffer: 64 KiB between members, and 2 KiB otherwise.
//
// A write takes up to 64 KiB of each class from the queues. On Unix, Send itself writes a short frame to or from a
// client, without waiting, unless the frame is part of a burst or the connection is not a *net.TCPConn.
//
// On Linux, reads and writes of a *net.TCPConn bypass Go's scheduler, which would otherwise wake a thread for each. They
// never block. While links are in use, a timer fires every 5 ms, so that long computations are still preempted.
//
// On Linux the kernel takes no more data while 16 KiB are unsent, so that the order of the queues is the order on the
// wire. That needs a connection that is a *net.TCPConn or reveals one (see Config.Dial).
package tcp
