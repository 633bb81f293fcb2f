// Package successor turns the directory of a member that has lost its votes into that of a new member, which replaces it.
// It is the part of the command member successor that works on files (ADR 131).
//
// # Why the simple way fails
//
// A replica cannot just start again with an empty log, because it might contradict the votes that it has forgotten (spec R4).
// It needs a new key. But the key, the configuration, the state and the log cannot be replaced in one atomic step. An
// interruption could leave the old key with a part of its log, and a second attempt could replace the successor itself.
//
// # How it works
//
// [Directory.Decide] finds out which member is replaced, and chooses the new key. [Directory.Prepare] first records those
// decisions in a file beside node.toml. It then replaces the key, edits node.toml, and sets the state and the log aside.
// Finally it marks the record as finished.
//
// # Invariants
//
//   - The successor's key has never had a vote in this cluster, as far as the known epochs show.
//   - No replica starts while the record is unfinished. In case the record is lost, the old key is also
//     replaced before any file of the log moves.
//   - The old key, state and log are kept, and the next run completes an interrupted one with the same decisions.
//     TestKilledAtEachStep interrupts a run at each step.
//   - The finished record stays. Until the successor has a vote or the old member has left, another run keeps
//     that successor.
package successor
