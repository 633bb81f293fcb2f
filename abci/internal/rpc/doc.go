// Package rpc serves the subset of CometBFT's JSON-RPC routes that the adapter supports, for a replica (replica.go) or
// for a gateway.
//
// The results are CometBFT's own types. Its server is not used, because that cannot stop gracefully, cannot say why a
// route is missing, and answers a batch of one call without an array.
//
// # Differences from CometBFT
//
//   - A block has no signatures, consensus_hash or app version. A validator's proposer_priority is 0.
//   - tx finds what the index has, and at least the last 250,000 retained transactions. Its proof needs the height in
//     the journal.
//   - Without events, tx_search takes a hash or at most 100 heights. It refuses ranges of times, and a hash together with
//     events. It lists each execution of a repeated transaction, applies every bound on an attribute, and compares 512
//     significant digits.
//   - block_results may fail for heights from a state transfer.
//   - validators fails for a past height if one of its validators joined after the genesis and has left.
//   - consensus_params answers for a past height if the height before set all parameters, or if it is among the last 100
//     and none has changed since.
//   - status reports version 0.38.0, by which CosmJS chooses its decoder, and the app version of the parameters or else
//     of Info. Its object twothirds also has mempool_txs and, at a replica, takes_turns, cluster, indexed_from and
//     indexed_through.
//
// # Limits
//
//	a request            3.2 MB, 10 calls, 10 seconds
//	a result             64 MiB
//	searches by events   2 at a time
//	WebSockets           half of the connections, each with 16 subscriptions of 512 bytes
//	above 16 KiB         32 MiB of all requests, and 128 MiB of all replies (pool.go)
//	unread events        1,024 heights or 192 MiB
//
// Decoding takes a few times as much memory. A replica also holds up to four heights that it is reading, and a gateway
// one large reply from each replica.
package rpc
