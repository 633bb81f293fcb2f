// Package fence checks fencing tokens, which keep a former holder of a lock away from the resource that the lock
// protects.
//
// A lock must expire, or a holder that crashes would keep it permanently. But a holder that was only paused may resume
// after the expiry and write, and no check of its own can prevent that. The server of the resource must therefore know
// which holder is the newest. Each grant of the lock has a higher number than all earlier grants. The server runs every
// access inside a Guard, which rejects numbers below the highest that it has seen:
//
//	members, err := cert.ReadMembers("genesis.toml") // and the epochs.toml beside it
//	guard, err := fence.Open(file+".fence", members, lock.Grant("db"))
//	...
//	err = guard.Do(token, func() error { return write(file) })
//
// The token is a proof that the cluster granted the lock with that number (see package cert). Up to f faulty
// replicas cannot forge one. Only the application that implements the locks knows which results are grants, so it
// provides a [Grant]. examples/lockservice has such an application.
//
// # Guarantees
//
//   - Once an access under a number has begun, no access under a lower number runs, even after a restart.
//   - While accesses under one number run, those under a higher one wait. Every access must therefore end.
//   - Accesses under the same number may run concurrently, as they would without a Guard.
//   - Former members cannot raise the number, even if their keys are stolen, once the Guard knows a later epoch. It knows
//     the epoch in epochs.toml, and that of any token that it has accepted (spec G13).
//
// # What you must do
//
// Run reads inside the Guard, too. The first read of a new holder then shuts out the former holder, which could
// otherwise still change the data that was read. A holder that uses several resources, each with a Guard, must access
// all of them before it changes any. Run the access itself inside Do, not after it, because the server may be paused
// between a check and a write.
//
// A token identifies the current grant, not the caller, and may be passed on. A server must therefore authenticate its
// callers as it would without locks.
//
// After a change of members, update epochs.toml and open the Guard again. The token that it has stored stays valid. A
// holder that has not used its token yet gets ErrStale, and must acquire the lock again.
//
// A resource must have only one Guard at a time. Keep the Guard's directory with the resource, and move, copy or
// restore both together. If the directory is lost, Open creates a new one, which accepts the tokens of former holders.
//
// # Cost
//
// The first access under a number verifies the proof and syncs it to disk. Later accesses only compare its bytes.
package fence
