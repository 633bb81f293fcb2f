// Package refound implements the command backup refound, which each organization runs to restore a cluster from a backup.
// The restored cluster is a new one, with its own genesis and cluster id (spec K5). The command turns the directory of a
// stopped replica into that of a replica of the new cluster.
//
// # Why the simple way fails
//
// The simple way is that one operator writes the new genesis and sends it to the others, who replace their files by hand.
// A genesis that is written during an outage is usually a copy of the original one, which gives an expelled key its vote
// back. A changed key in such a file is easy to overlook. And an operator who repeats the steps later erases the replica's
// votes in the new cluster, so that it may contradict them (spec R4).
//
// # How it works
//
// Each organization derives the new genesis itself (genesis.go). Its members are the voters of the backup's last epoch, with
// the replacements and removals that the command line lists. The first organization draws a random nonce, and the others pass
// that nonce. No organization has to trust the first, because it sees every choice in the command line.
//
// The old logs may know more than the backup, such as later epochs or evidence against a member (past.go). The command uses
// that knowledge to refuse a retired or convicted key and an outdated backup, unless the operator consents. It also refuses
// while the old cluster still runs (running.go).
//
// It then replaces the genesis, sets the old log and state aside, and creates the new log. apply.go explains that order.
//
// # Invariants
//
//   - The new cluster id depends only on the backup, the nonce and the edits of members. The old logs differ between
//     organizations, so they never affect it.
//   - Apart from its lock files, the command writes nothing before all checks have passed.
//   - It keeps all old files, and the next run completes an interrupted one. TestInterruptionLosesNothing interrupts it at
//     each step.
//   - A replica that may have voted under a cluster id never gets a second empty log under that id. A file beside node.toml
//     records the id, so this holds even after the log is lost, as long as that file remains.
package refound
