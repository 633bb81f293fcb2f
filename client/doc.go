// Package client is the Go client of a cluster: it submits operations, reads and watches events from another process. A
// [Client] opens a session, numbers and signs its requests, and accepts a result when f+1 replicas have sent the same
// one (spec X1, X2). Replicas are counted by voting power, and f+1 of them always include a correct one.
//
// If the cluster has a genesis.toml, twothirds.Dial creates a client from it. Otherwise:
//
//	key, err := crypto.LoadKey("client.key")
//	...
//	c, err := client.New(client.Config{
//		Genesis: genesis,
//		Key:     key,
//		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
//			links := transport.Config{Members: addresses, Handler: h, OnUp: up}
//			return tcp.New(tcp.Config{Config: links, Key: key.TLSKey()})
//		},
//	})
//	...
//	defer c.Close()
//	result, err := c.Do(ctx, []byte("put k v"))
//
// # What an error means
//
// An operation that gets no answer may or may not have been executed. The error says which case applies (spec X5):
//
//   - nil: the operation was executed once, with this result.
//   - [ErrForgotten]: it was executed once, but its result is not available. [ErrResultTooLong] and
//     [*ResultsDifferError] wrap ErrForgotten and give the reason.
//   - [*UnknownOutcomeError]: the outcome is not known yet. Call [Client.Resolve], which retransmits the same request
//     and cannot execute it twice. Do not call Do again, because that would be a second operation.
//   - Any other error: it was not executed and never will be, so it is safe to retry. Examples are the context's error
//     if nothing was sent, [ErrRefused], [ErrTooLarge], [ErrOtherGenesis], [ErrClosed] and errors of the signer.
//
// Use this pattern for an operation that must happen exactly once:
//
//	result, err := c.Do(ctx, op)
//	if unknown, ok := errors.AsType[*client.UnknownOutcomeError](err); ok {
//		result, err = c.Resolve(longerCtx, unknown)
//	}
//
// The program examples/unknown demonstrates the six possible fates of an unanswered operation.
//
// If a deadline passes because the cluster has no quorum, the error says so, and names the replicas that are not
// connected. It still matches context.DeadlineExceeded with errors.Is. [Client.Status] shows the link to each replica.
//
// The outcome stays unknown permanently, and Resolve returns at once, in these cases:
//
//   - The session has ended ([ErrSessionExpired]). The operation cannot be executed any more, so it is safe to read the
//     application's state and then decide whether to retry.
//   - The Client was closed.
//   - The cluster sent a reply that this version does not know ([ErrReply]).
//   - The cluster answered a whole window of later operations but not this one ([ErrUnanswered]).
//   - The application's admission hook rejected the request ([ErrRejected], [ErrBundleRejected]).
//
// Canceling a context does not undo an operation that was sent. The client keeps retransmitting it, because its number
// holds a place in the session's window, and replicas keep all replies from that number on until it is settled. Short
// deadlines therefore do not shed load. While Config.Window requests are unsettled, Do waits and sends nothing.
//
// # Reads
//
// If the application implements pbft.Querier, [Client.Read] and [Client.ReadAll] make linearizable reads that normally
// take one round trip, and are not signed, ordered or logged (spec Q1). [Client.ReadStale] accepts older data, needs no
// quorum, and can ask observers. A read is always safe to repeat, whatever its error.
//
// # Events
//
// [Client.Watch] follows the events of a pbft.EventSource from a [Cursor], and yields each once f+1 replicas have
// confirmed it.
//
// # Results that others can check
//
// Replies are not signed, so a result proves nothing to a third party. [Client.DoCertified] executes an operation and
// returns a proof of its result, which anyone with the cluster's genesis file can verify with package cert (spec X3).
// If the operation was executed but there is no proof, the error is an [*UnprovenError].
//
// # Changes of members
//
// The client follows changes of members by itself, and keeps its session (spec G11). Replicas announce each change with
// a certificate, which the client verifies against the genesis before it dials the new members. [Client.Reconfigure]
// submits a change, and [Client.Epochs] returns the certificates.
//
// # Sessions
//
// The client opens a session when the first operation needs it, and opens another if that one is evicted. A cluster
// keeps a bounded number of sessions and evicts the one that has been idle longest. After 20 seconds without an
// operation, the client therefore first checks that the cluster still has its session, which takes a round trip.
//
// A key has one live session. Two Clients that use the same key at the same time keep replacing each other's session.
// They back off, but neither works well. A restarted Client replaces the session of its previous run.
//
// Replicas open a new session only if its nonce is above that of the live one, so nonces come from the wall clock. If
// the clock has gone back by more than the restart took, the request is refused. The client then adds one second to its
// nonce, then two, then four, until the nonce is high enough. That takes at most a few dozen attempts, even for years.
// To protect against the replay of old requests that open a session, set Config.Nonce from a more reliable source.
//
// # A cluster that was restored from a backup
//
// If all replicas are restored from a backup, they may not know the client's session. The client notices that when its
// requests stay unanswered. Once f+1 replicas confirm it, the client logs a warning and opens a new session. Operations
// that were in flight end with [ErrSessionExpired] and are not sent again, because they may have been executed before
// the restore. If the restored cluster does know the session, they are executed at most once in its log, as always.
// Operations that were acknowledged after the backup was taken are lost, and the client does not report that.
//
// # Faulty replicas
//
// A reply counts only for the request whose digest it carries, and only for the replica on whose authenticated link it
// arrived. Each replica has one vote per request: its latest result, even if it has since forgotten that, or else its latest
// reply. Replies match if they are equal in everything but the sender (spec X2). Up to f Byzantine replicas can therefore
// neither get a false result accepted nor block the true one. With fewer than four replicas f is 0, and a single reply
// is trusted.
//
// A request goes to the primary first, and to all replicas if it times out (Castro and Liskov, section 4.1). If the
// client measures a lower latency through a backup, it sends to that too. It probes the others from time to time, and
// up to eight times less often while none of them is faster. A replica that drops or delays requests is replaced, and
// is probed with exponential backoff. [Client.Status] shows the latency of each replica, and how many of its replies
// contradicted an accepted result.
//
// Under load only f+1 replicas reply to a client, which chooses them by how fast they have been (spec H1). If one of
// them is late or contradicts another, the client asks the rest, long before the request times out, and replaces that
// replica. [Stats] counts these fallbacks.
//
// If the cluster does not authenticate clients (spec X6), replicas do not forward requests, so a request must reach the
// primary directly. The client finds the primary from the highest view that f+1 replicas report in their replies.
//
// # Overload and backpressure
//
// A client keeps in flight as many bytes as the cluster answers in about a second, and queues the rest. That window
// begins at 8 KiB and grows up to fourfold in each round trip. An overloaded cluster thus keeps its throughput and
// gives each client a share, and only the wait in the client grows. Requests that time out are sent to all replicas at
// a pace that leaves the links to the blocks (spec X2).
//
// A replica whose pool is at capacity replies "busy". The client then also limits its requests in flight to the number
// that was accepted, and raises that limit gradually. [Status] shows it, and [Stats] counts the busy replies.
//
// If a block postpones operations (pbft.Budget, state.View.Now), the client lets its other requests end, and submits
// those operations again under a new number before any later ones. Its callers see only the delay. If an operation is
// still postponed ten seconds after its context has ended, the client gives it up, and Resolve says that it was not executed.
//
// # Limits and cost
//
// A Client runs one goroutine, and none per operation. [Client.Do] needs a goroutine of the caller for each concurrent
// operation, so use [Client.DoAll] to keep many in flight. A Client holds at most Config.Window requests of
// Config.OpBytesMax bytes, and 48 bytes for each reply that it has counted, however long the reply is. Requests that
// queue up while the sender is busy share one message. If operations come one at a time and Config.Key is a
// *crypto.PrivateKey, Do signs and sends them itself. A client's replies share one queue at each replica
// (transport.Limits.ClientQueueBytesMax), so many large results at once can make replicas drop some, which costs a
// retry.
package client
