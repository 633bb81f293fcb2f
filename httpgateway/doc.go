// Package httpgateway lets programs in any language use a cluster over HTTP. It works with any application, because it
// passes operations, results and events on without interpreting them. `twothirds http-gateway` runs it as a command,
// and docs/http.md is the guide.
//
//	POST /v1/operations    execute the body; ?proof=true adds a proof
//	POST /v1/queries       answer the body with a linearizable read; ?challenge=HEX returns its proof
//	GET  /v1/events        stream server-sent events, from ?after=CURSOR or Last-Event-ID; ?challenge=HEX proves them
//	GET  /v1/openapi.json  the OpenAPI description
//	GET  /livez, /readyz, /metrics
//
// The application sees the key of the gateway's client, whoever has called the gateway. Callers trust the gateway,
// unless they verify proofs. An operation that a user has signed (package state/signed) may be repeated at any gateway.
// Any other needs an Idempotency-Key for that, and the same gateway.
//
// # Shares
//
// A source is a name from Config.Caller, or else an address. X-Forwarded-For is ignored. The gateway holds a source's
// calls while no capacity is spare and the source has recently caused over twice the others' average work, and more than
// 80 short operations would. A held call gets busy at the timeout. These limits remain:
//
//   - Callers with fewer than 32 calls in flight in all can wait behind a heavy source. Set Config.CallerPercent.
//   - A caller with many addresses gets a share for each, and can make the gateway close a proxy's streams.
//   - Replayed responses are free, and a stream is charged only for the proofs that it is the first to need.
//   - Each slow reader can delay the long writes to its source's other streams by 50 ms.
//   - If the cluster's latency rises, the gateway needs about half a minute to find the spare capacity again.
//
// # Limits
//
// By default, calls share 512 places. A call takes one place, another for an idempotency key, and another for each 8 KiB
// of its request and expected result, but at most eight. An operation that has timed out keeps its places until its
// outcome is known, so an outage can fill them all.
//
// A caller has 10 s to read a response or a batch of events. At most 1,024 connections may wait without a call or a
// stream, with 32 MiB for their bodies and responses above 4 KiB. Beyond that, the gateway refuses or closes held calls
// first, and then the longest waiter. If the limit on open files is low, the gateway first gives up the calls beyond 64
// that it admits by default. It then lowers the limits on calls, streams and waiting connections in proportion.
// In a large flood, the gateway may close a TLS connection before it can send the problem details.
//
// HTTP/2 carries 384 requests on a connection, so that many streams block its calls. Each waiting request counts as a
// connection. A body takes one round trip for every 64 KiB. The gateway closes a connection if a refused request cannot
// end within 2 s, a header stays unfinished for 20 s, or a ping stays unanswered for 10 s. Each header line counts 32
// more bytes, and Go 1.27 allows at most 500 lines. An oversized header gets a plain status 431, or ends the connection.
// A caller must keep reading every response, because an unread response can use up the caller's window for the whole
// connection.
//
// # Damage to the store of keys
//
// The gateway verifies a checksum of all keys when it starts. While it runs, it notices a truncated, removed, replaced or
// rolled-back file, but may miss changed bytes. It never notices damage that looks like a crash during the last write.
package httpgateway
