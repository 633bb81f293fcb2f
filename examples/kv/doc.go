// Package kv is an example application: a replicated key-value store with the string commands of Redis. It has GET,
// SET, DEL, EXISTS, increments, decrements, and transactions. Package gateway serves it over the Redis protocol.
//
//	store, err := kv.New(kv.Config{})
//	scratch := func() (pbft.Application, error) { return kv.New(kv.Config{}) } // to check that snapshots restore
//	replica, err := twothirds.Start("node.toml", pbft.Config{Application: store, Scratch: scratch}) // on every member
//
//	op, err := kv.Append(nil, kv.Set, []byte("greeting"), []byte("hello"))
//	op, err = kv.Append(op, kv.Incr, []byte("visits")) // one operation, two commands
//	data, err := client.Do(ctx, op)
//	results, err := kv.ParseResults(data) // OK, 1
//
// # Operations
//
// An operation is a list of commands that are executed in order and without interruption. A client with many commands
// therefore pays for consensus only once, and controls their order, which is undefined between concurrent operations.
//
// Size limits are constants, because they affect results and must be equal on all replicas. The total size of an
// operation's results is limited too. If a command's result might not fit, that command and all later ones are not
// executed. The operation then has fewer results than commands, but at least one, and the client submits the rest as
// its next operation. An operation that begins with Multi is a transaction: all of its commands are executed or, if the
// results might not fit, none. As in Redis, a command that returns an error does not roll back the others.
//
// Append builds only valid operations, and Admit rejects invalid ones. A Byzantine primary can still get an invalid
// operation ordered (spec N1). Execute therefore parses an operation completely before it executes any command, and
// returns a special result for a malformed one.
//
// # Queries
//
// An operation that has only GET and EXISTS commands, with or without Multi, can also be passed to client.Read. It is
// then answered without ordering, and is still linearizable. All of its commands see the same state, and its results
// and limits are those of the operation. Any other query fails. Reads change nothing in either form, because the store
// keeps no access times or statistics.
//
// A type that embeds a Store inherits Query. If its Execute checks permissions or rewrites commands, it needs a Query
// of its own that does the same.
//
// # Determinism
//
// Replicas must agree on every result and every digest (spec C2). The store therefore uses no clock and no expiry, and
// never iterates over a map. It copies keys and values, because the memory of a block may be reused after the call. The
// memory limit counts the bytes of keys and values and a constant per key, not the memory that the Go runtime uses.
//
// All replicas must support every verb that clients use. An older replica would treat the operation as malformed and
// diverge. Upgrade all replicas before gateways and other clients use new verbs.
//
// # The digest
//
// Digest must depend only on the content, and its cost must not grow with the size of the state (spec C3). The store
// therefore keeps a Merkle trie with sixteen branches per node, indexed by the SHA-256 of the key. A node exists
// wherever two or more keys share a prefix, so the content determines the shape of the tree and the hash at its root. A
// write only marks its entry as dirty, and Digest rehashes the paths of the dirty entries. Execute also does this after
// every few thousand writes, so that no checkpoint takes long.
//
// Two different states with equal digests would imply a SHA-256 collision. A sum of the hashes of all entries would be
// simpler, but insecure. With exclusive or, a client can find keys whose sum is zero by linear algebra; with addition
// modulo 2^256, by the generalised birthday attack in about 2^32 steps. Since clients choose keys and values, they
// could make replicas diverge unnoticed. Sums of wide hashes, such as LtHash, resist this attack. However, they need
// two expansions to 2 KiB per write, which costs several times as much as the tree, and they give no proofs for single
// keys.
//
// # Cost
//
// In BenchmarkExecute, a SET or GET of a small value takes 0.2 to 1 microseconds on a small machine. Digest takes
// another 1 to 5 microseconds for each distinct key written since the previous call, depending on the size of the
// store. Each entry takes about 450 bytes of memory in addition to its key and value.
//
// The store keeps its state in memory (spec X7). After a restart, the replica restores a snapshot, if it has one, and
// replays the log from there. Snapshots are copy-on-write, so execution continues while one is being written.
package kv
