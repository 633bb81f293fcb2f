//go:build !cgo

package statedb

const pebbleOnHeap = true
