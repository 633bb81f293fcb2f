package state

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

const blocksDiffer = `The states are of different blocks, %d and %d, so the list includes the effects of the blocks between them.
An event that both have with different contents still proves a divergence. For a shorter list, compare snapshot
files of the same name, or see "Find what has diverged" in docs/recovery.md.
`

// diff prints the entries in which two states differ, and returns their number.
func diff(ctx context.Context, to io.Writer, first, second string, full bool) (count uint64, err error) {
	a, err := openSource(first)
	if err != nil {
		return 0, err
	}
	defer a.Close()
	b, err := openSource(second)
	if err != nil {
		return 0, err
	}
	defer b.Close()
	w := bufio.NewWriter(to)
	fmt.Fprintf(w, "--- %v\n+++ %v\n", a, b)
	err = merge(ctx, a, b, func(key string, values [2][]byte, has [2]bool) {
		if has[0] == has[1] && bytes.Equal(values[0], values[1]) {
			return
		}
		count++
		for i, sign := range "-+" {
			if has[i] {
				fmt.Fprintf(w, "%c %s\n", sign, describe(key, values[i], values[1-i], full))
			}
		}
	})
	if err == nil {
		fmt.Fprintf(w, "Differences: %d\n", count)
	}
	if a.Seq != b.Seq && count > 0 {
		fmt.Fprintf(w, blocksDiffer, a.Seq, b.Seq)
	}
	return count, cmp.Or(err, w.Flush())
}

// merge visits each key of either source in order. It ends when one fails, whose remaining keys would seem absent.
func merge(ctx context.Context, a, b *source, visit func(key string, values [2][]byte, has [2]bool)) error {
	nextA, stopA := iter.Pull2(a.entries(ctx))
	defer stopA()
	nextB, stopB := iter.Pull2(b.entries(ctx))
	defer stopB()
	keyA, valueA, moreA := nextA()
	keyB, valueB, moreB := nextB()
	for (moreA || moreB) && a.err == nil && b.err == nil {
		switch {
		case !moreB || moreA && keyA < keyB:
			visit(keyA, [2][]byte{0: valueA}, [2]bool{0: true})
			keyA, valueA, moreA = nextA()
		case !moreA || keyB < keyA:
			visit(keyB, [2][]byte{1: valueB}, [2]bool{1: true})
			keyB, valueB, moreB = nextB()
		default:
			visit(keyA, [2][]byte{valueA, valueB}, [2]bool{true, true})
			keyA, valueA, moreA = nextA()
			keyB, valueB, moreB = nextB()
		}
	}
	return cmp.Or(a.err, b.err)
}

// describe returns an entry in printable ASCII. The entry may come from a faulty member, and have any form.
func describe(key string, value, other []byte, full bool) string {
	var l [5]uint64 // the fields of an eventLog
	switch {
	case strings.HasPrefix(key, userPrefix):
		name, record := storeprobe.Entry(key[len(userPrefix):], value)
		if record != nil {
			return fmt.Sprintf("key %s = %s", name, record)
		}
		return fmt.Sprintf("key %s = %s", name, excerpt(value, other, full))
	case strings.HasPrefix(key, eventPrefix) && len(key) == len(eventKey(0)) && len(value) >= blockBytes:
		return fmt.Sprintf("event %d of block %d = %s", binary.BigEndian.Uint64([]byte(key[len(eventPrefix):])), binary.BigEndian.Uint64(value),
			excerpt(value[blockBytes:], other[min(blockBytes, len(other)):], full))
	case key == versionKey && len(value) == 4:
		return fmt.Sprint("version ", binary.BigEndian.Uint32(value))
	case key == eventsKey && len(value) == binary.Size(l):
		_, _ = binary.Decode(value, binary.BigEndian, &l)
		return fmt.Sprintf("retained events: %d to %d, %d bytes (limits: %d events, %d bytes)", l[0]+1, l[1], l[2], l[3], l[4])
	}
	return cmp.Or(describeBookkeeping(key, value), fmt.Sprintf("unknown entry %+q = %s", key, excerpt(value, other, full)))
}

// excerpt quotes a value. Of a long one, it quotes the part around the first byte in which the other differs.
func excerpt(value, other []byte, full bool) string {
	const length, before = 96, 32
	if full || len(value) <= length {
		return fmt.Sprintf("%+q", value)
	}
	equal := 0
	for equal < min(len(value), len(other)) && value[equal] == other[equal] {
		equal++
	}
	from := max(0, equal-before)
	return fmt.Sprintf("%+q (at offset %d of %d bytes)", value[from:min(from+length, len(value))], from, len(value))
}
