package misuse

import (
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"github.com/twothirds-bft/twothirds/pbft"
)

// memory are applications that keep or share memory that they do not own.
var memory = []Fault{
	{Name: "keeps an operation without copying it", New: func() pbft.Application {
		var last []byte
		return &machine{state: func() string { return "" }, do: func(op []byte) []byte {
			before := last
			last = op // fault
			return slices.Clone(before)
		}}
	}},
	{Name: "keeps a part of an operation", New: func() pbft.Application {
		values := map[string][]byte{}
		return &machine{state: func() string { return fmt.Sprint(len(values)) }, do: func(op []byte) []byte {
			key := string(part(op, 1))
			switch string(part(op, 0)) {
			case "put":
				values[key] = part(op, 2) // fault
			case "get":
				return slices.Clone(values[key])
			}
			return nil
		}}
	}},
	{Name: "makes a map key from an operation with unsafe.String", New: func() pbft.Application {
		seen := map[string]int{}
		return &machine{state: func() string { return "" }, do: func(op []byte) []byte {
			key := unsafe.String(unsafe.SliceData(op), len(op)) // fault
			seen[key]++
			return fmt.Append(nil, "asked ", seen[key], " times")
		}}
	}},
	{Name: "keeps an operation's bytes inside a larger value", New: func() pbft.Application {
		type note struct {
			number int
			text   [][]byte
		}
		notes := map[string]*note{}
		return &machine{state: func() string { return fmt.Sprint(len(notes)) }, do: func(op []byte) []byte {
			key := string(part(op, 1))
			if notes[key] == nil {
				notes[key] = &note{}
			}
			n := notes[key]
			n.number++
			n.text = append(n.text, part(op, 0)) // fault
			return fmt.Appendf(nil, "%d: %s", n.number, n.text)
		}}
	}},
	{Name: "returns two results in one buffer", New: func() pbft.Application {
		var buf []byte
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			buf = append(buf[:0], t.do(op)...)
			return buf // fault
		}}
	}},
	{Name: "returns a part of its state and later overwrites it", New: func() pbft.Application {
		counts := map[string][]byte{}
		return &machine{state: func() string { return fmt.Sprint(counts) }, do: func(op []byte) []byte {
			key := string(part(op, 1))
			if counts[key] == nil {
				counts[key] = []byte{0}
			}
			counts[key][0]++
			return counts[key] // fault
		}}
	}},
	{Name: "reuses the buffer that holds earlier results", New: func() pbft.Application {
		log := make([]byte, 0, 1<<16)
		return &machine{state: func() string { return string(log) }, do: func(op []byte) []byte {
			if string(part(op, 0)) == "cut" && len(log) > 0 {
				log = log[:0]
			}
			from := len(log)
			log = append(log, strings.ToUpper(string(op))...)
			return log[from:] // fault: it is overwritten after a cut
		}}
	}},
}
