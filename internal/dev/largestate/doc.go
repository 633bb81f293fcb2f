// Package largestate tests clusters of real processes that hold a large state in package state, and reports what each
// step costs. It has only tests. One takes a cluster through its life with more state than memory, and one shows how the
// costs of a single voter grow with its state. Run them with make large-state and make large-voter. The others
// run many deadlines at one instant, and migrate many keys under load.
package largestate
