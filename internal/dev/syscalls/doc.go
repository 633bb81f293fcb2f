// Package syscalls tests how many ordinary system calls a cluster makes for each operation.
//
// The test needs package state. It is not in benchmarks/budget, because the tests of a public package must not depend on Pebble.
package syscalls
