// Package removed is the run-time switch that disables one condition of the protocol in mutation testing. Command
// mutate wraps every condition in a call of [Or], in an overlay, so the engine's source never imports this package.
package removed

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

const (
	// Switch is the environment variable with the number of the condition to remove, counted from 1.
	Switch = "TWOTHIRDS_MUTATION"
	// Record is the environment variable with the name of a file. The process appends the number of each condition
	// whose removal would have changed its value, one per line.
	Record = "TWOTHIRDS_MUTATION_RECORD"
	// Limit is the highest number that a condition may have.
	Limit = 1<<14 - 1
)

var (
	active, _ = strconv.Atoi(os.Getenv(Switch))
	record    = openRecord()
	recorded  [Limit + 1]atomic.Bool
)

// openRecord returns the file to record in, or nil. It is opened at the start, because a test may give up its privileges.
func openRecord() *os.File {
	path := os.Getenv(Record)
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		panic(err)
	}
	return f
}

// Or returns the value of condition n, or the constant if that condition is removed.
func Or(n int, constant, value bool) bool {
	if n == active {
		return constant
	}
	if record != nil && value != constant {
		note(n)
	}
	return value
}

// note records condition n once. It writes at once, because a test binary has no hook that runs when it exits.
func note(n int) {
	if recorded[n].Load() || recorded[n].Swap(true) {
		return
	}
	if _, err := fmt.Fprintln(record, n); err != nil {
		panic(err)
	}
}
