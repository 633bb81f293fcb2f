package state

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
)

// The keys in the database (docs/format.md).
const (
	asidePrefix     = "D" // and the name
	versionKey      = "a"
	asideKey        = "ad"
	editionKey      = "ae"
	scansKey        = "as"
	eventsKey       = "b"
	timeKey         = "c"
	freshKey        = "cf"
	askedKey        = "cq"
	deadlinePrefix  = "d" // and the name
	eventPrefix     = "e" // and the number
	scheduledPrefix = "f" // and the time and the serial number
	unstartedPrefix = "g" // and the block and the serial number
	serialKey       = "h"
	failedKey       = "i"
	deploymentKey   = "j"
	noncePrefix     = "j"  // and the user
	headPrefix      = "jo" // and the user
	chunkPrefix     = "jp" // and the user and the highest nonce
	userPrefix      = "k"  // and the application's key
)

// numberBytes is the length of a number in a key or value.
const numberBytes = 8

// numbers encodes numbers so that they sort as bytes.
func numbers(list ...uint64) []byte {
	b := make([]byte, 0, numberBytes*len(list))
	for _, n := range list {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// numberAt returns the number with an index from the output of numbers, or 0 if there is none.
func numberAt(b []byte, index int) uint64 {
	if len(b) < numberBytes*(index+1) {
		return 0
	}
	return binary.BigEndian.Uint64(b[numberBytes*index:])
}

// describeBookkeeping returns an entry about the edition, scans, the time, a deadline, a user or a failed migration in
// printable ASCII, or "" if it is none of these. The entry may have any form.
func describeBookkeeping(key string, value []byte) string {
	switch {
	case key == editionKey:
		return fmt.Sprint("edition ", numberAt(value, 0))
	case key == scansKey:
		return fmt.Sprintf("indexes being built: %+q", value)
	case key == timeKey:
		m := readings.DecodeMarks(value)
		return fmt.Sprintf("agreed time %s (read after block %d)", formatTime(m.Now), m.Answered)
	case key == freshKey:
		return "the agreed time is kept fresh"
	case key == askedKey:
		return fmt.Sprint("an operation has first asked for the time in block ", numberAt(value, 0))
	case key == deploymentKey:
		return fmt.Sprintf("users sign for the deployment %+q", value)
	case strings.HasPrefix(key, headPrefix):
		w := parseHead(key[len(headPrefix):], value)
		return fmt.Sprintf("user %+q has %d older outcomes, and the newest %v", w.user, w.directory.recordsFrom(0), w.highest)
	case strings.HasPrefix(key, chunkPrefix) && len(key) >= len(chunkPrefix)+numberBytes:
		return fmt.Sprintf("user %+q has the older outcomes %v", key[len(chunkPrefix):len(key)-numberBytes], parseChunk(value))
	case strings.HasPrefix(key, noncePrefix):
		count := len(value) / numberBytes
		return fmt.Sprintf("user %+q has %d nonces from %d to %d", key[len(noncePrefix):], count, numberAt(value, 0), numberAt(value, max(count-1, 0)))
	case key == serialKey:
		return fmt.Sprint("deadlines set so far: ", numberAt(value, 0))
	case key == failedKey:
		return fmt.Sprintf("failed migration to version %d in block %d", numberAt(value, 0), numberAt(value, 1))
	}
	return describeDeadline(key, value)
}

// describeDeadline is the part of describeBookkeeping for deadlines.
func describeDeadline(key string, value []byte) string {
	switch {
	case key == asideKey:
		s := parseAsideSummary(value)
		return fmt.Sprintf("deadlines set aside: %d (returning to the queue: %v)", s.count, s.returning)
	case strings.HasPrefix(key, asidePrefix):
		d, reason := parseAside(key[len(asidePrefix):], value)
		return fmt.Sprintf("deadline %+q (number %d) at %s, set aside for %+q", d.name, d.serial, formatTime(d.awaits), reason)
	case strings.HasPrefix(key, deadlinePrefix) && isAside(value):
		return fmt.Sprintf("deadline %+q is set aside as %+q", key[len(deadlinePrefix):], value[len(asidePrefix):])
	case strings.HasPrefix(key, deadlinePrefix):
		return fmt.Sprintf("deadline %+q is queued as %x", key[len(deadlinePrefix):], value)
	case strings.HasPrefix(key, scheduledPrefix):
		d := parseDeadline(key, value)
		return fmt.Sprintf("deadline %+q (number %d) at %s", d.name, d.serial, formatTime(d.awaits))
	case strings.HasPrefix(key, unstartedPrefix):
		d := parseDeadline(key, value)
		return fmt.Sprintf("deadline %+q (number %d) %v after block %d", d.name, d.serial, time.Duration(d.duration), d.awaits)
	}
	return ""
}

func formatTime(ns uint64) string { return readings.Time(ns).Format(time.RFC3339Nano) }
