// Package pbft runs one replica of a Byzantine fault-tolerant state machine. All replicas execute the same operations
// in the same order, as long as fewer than a third of them, counted by voting power, crash, stall or act maliciously.
//
// To run a replica, implement [Application], agree on a message.Genesis, open a storage.Log, and call [Start] in each
// process with a transport. Package twothirds, at the root of this module, does all of that from configuration files,
// and package state provides an Application for which you write only the rules. [Replica.Submit] orders an operation
// from within the process. Package client does so from another process, and believes a result only if f+1 replicas
// agree on it. [Replica.Status] says what the replica waits for, [Replica.Results] follows executed operations,
// [Replica.Blocks] yields decided blocks with proofs, [Replica.Heads] yields certificates of the application's digest, and
// [Replica.Evidence] returns proofs that members are faulty.
//
// A replica is fail-stop. It stops if its disk fails, if its application panics or diverges, or if it finds more than f
// faults elsewhere, and [Replica.Err] then says why. Its log and its key belong together: a replica that has lost its
// log must not vote under its old key, and starts with [Config.Learn].
//
// Submit copies its argument, and what Submit, State and Status return belongs to the caller. What Execute is given is
// valid only during the call. An application may call its own replica. If the method would have to wait for the
// application, it returns [ErrReentrant].
//
// The protocol is specified in docs/protocol/spec.md, and docs/internals/architecture.md describes the parts behind
// this package.
package pbft
