//go:build cgo

package statedb

// pebbleOnHeap says whether Pebble takes its cache and memtables from Go's heap.
const pebbleOnHeap = false
