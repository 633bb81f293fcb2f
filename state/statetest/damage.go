package statetest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

var (
	numberPattern = regexp.MustCompile(`\b\d{1,20}\b`)
	wordPattern   = regexp.MustCompile(`[\w.-]+`)

	extremeNumbers = []string{"0", "0", "-1", "-1", "1", "-100", "2147483647", "4294967296", "10000000000", "-9223372036854775808"}
	limits         = []uint64{math.MaxInt64, math.MaxUint64, 1 << 62, math.MaxUint64 - 1000, 1 << 63}
	oddTexts       = []string{"\x00", "\xff", "\xc3", "\n", " ", "/", ":", ",", `"`, `\`, "%", "-", "0", "\u00e9"}
)

func choose[T any](src sim.Source, list []T) T { return list[src.Draw("", uint64(len(list)))] }

// damage returns a copy of data with one change. Most changes keep the format, so that they get past the parser.
func (s step) damage(data []byte) []byte {
	src := s.source()
	replace := func(span []int, with string) []byte {
		return append([]byte{}, string(data[:span[0]])+with+string(data[span[1]:])...)
	}
	numbers, words := numberPattern.FindAllIndex(data, -1), wordPattern.FindAllIndex(data, -1)
	binaryFormat := !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0
	kind := src.Draw("", 16)
	at := int(src.Draw("", uint64(len(data)+1)))
	text, word := choose(src, extremeNumbers), choose(src, []uint64{0, math.MaxUint64})
	if s.limit > 0 {
		kind, word = 0, limits[s.limit-1]
		text = fmt.Sprint(word)
	}
	switch {
	case kind < 8 && binaryFormat && len(data) >= 8:
		at = choose(src, integerOffsets(data))
		return replace([]int{at, at + 8}, string(binary.BigEndian.AppendUint64(nil, word)))
	case kind < 7 && numbers != nil:
		return replace(choose(src, numbers), text)
	case kind < 8 && numbers != nil:
		span := choose(src, numbers)
		n, _ := strconv.ParseUint(string(data[span[0]:span[1]]), 10, 64) // any number will do
		return replace(span, fmt.Sprint(n+1))
	case kind < 10 && words != nil:
		other := choose(src, words)
		return replace(choose(src, words), choose(src, []string{"", "null", string(data[other[0]:other[1]])}))
	case kind < 12 && words != nil:
		return replace([]int{choose(src, words)[1], len(data)}, "")
	case kind < 13:
		return replace([]int{at, len(data)}, "")
	case kind < 14 && at < len(data):
		return replace([]int{at, at + 1}, string([]byte{data[at] ^ 1<<src.Draw("", 8)}))
	}
	return replace([]int{at, at}, choose(src, oddTexts))
}

// integerOffsets returns the places at which binary data may have a small integer of 8 bytes, and the last such place.
func integerOffsets(data []byte) []int {
	offsets := []int{len(data) - 8}
	for at := range len(data) - 7 {
		if n := min(binary.BigEndian.Uint64(data[at:]), binary.LittleEndian.Uint64(data[at:])); n > 0 && n < 1<<16 {
			offsets = append(offsets, at)
		}
	}
	return offsets
}
