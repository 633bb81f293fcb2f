package message_test

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// A list of replies is parsed as it was encoded (spec X2).
func TestReplies(t *testing.T) {
	list := []Reply{
		{Replica: 1, Request: digestOf(2), Seq: 3, Session: SessionID{Seq: 4, Pos: 5}, Number: 6, Result: []byte("result")},
		{Code: ReplyExpired},
	}
	for _, sent := range [][]Reply{list[:1], list} {
		parsed, err := ParseReplies(AppendReplies(nil, sent))

		require.NoError(t, err)
		require.Equal(t, sent, parsed.List)
	}
}

// A list has at least one reply, and no result reaches beyond its end (spec D1).
func TestMalformedReplies(t *testing.T) {
	one := AppendReplies(nil, []Reply{{Result: []byte{1}}})
	for name, raw := range map[string][]byte{
		"nothing":                    nil,
		"no replies":                 AppendReplies(nil, nil),
		"a missing result":           one[:len(one)-1],
		"a reply after a count of 0": append(make([]byte, 4), one[4:]...),
	} {
		_, err := ParseReplies(raw)

		require.ErrorIs(t, err, ErrReplies, name)
	}
}

// A rejection has an index, and a reason of at most 200 bytes (spec X2).
func TestParseRejection(t *testing.T) {
	longest := AppendRejection(nil, 3, strings.Repeat("a", 300))
	for length, want := range map[int]int{0: -1, 1: -1, 2: 3, len(longest): 3, len(longest) + 1: -1} {
		result := make([]byte, length)
		copy(result, longest)

		index, _ := ParseRejection(result)

		require.Equal(t, want, index, "%d bytes", length)
	}
}

// A postponement leaves at least one operation unexecuted, and has one encoding (spec X15).
func TestParsePostponement(t *testing.T) {
	const operations = 2
	for executed := range byte(4) {
		for flag := range byte(4) {
			result := []byte{executed, flag}

			p, ok := ParsePostponement(result, operations)

			require.Equal(t, executed < operations && flag <= 1, ok, result)
			if ok {
				require.Equal(t, result, p.Append(nil))
			}
		}
	}
}

// truncatedPart returns a truncated reply of 100 bytes, for n results from operation first on. The first has 50 bytes.
func truncatedPart(first, n uint32) Reply {
	r := Reply{Result: make([]byte, 100)}
	binary.BigEndian.PutUint32(r.Result, first)
	binary.BigEndian.PutUint32(r.Result[4:], n)
	binary.BigEndian.PutUint32(r.Result[8:], 50)
	r.Cut()
	return r
}

// A truncated reply names only operations that the request has (spec X2).
func TestTruncatedReply(t *testing.T) {
	type lost struct {
		from, n int
		size    uint64
		ok      bool
	}
	valid := truncatedPart(1, 2)
	for name, row := range map[string]struct {
		request RequestType
		reply   Reply
		want    lost
	}{
		"an operation":           {RequestOperation, valid, lost{0, 1, 100, true}},
		"two of a bundle":        {RequestBundle, valid, lost{1, 2, 100, true}},
		"one of a bundle":        {RequestBundle, truncatedPart(2, 1), lost{2, 1, 50, true}},
		"none of a bundle":       {RequestBundle, truncatedPart(1, 0), lost{}},
		"beyond the bundle":      {RequestBundle, truncatedPart(2, 2), lost{}},
		"a range that overflows": {RequestBundle, truncatedPart(1<<32-1, 2), lost{}},
		"a whole result":         {RequestBundle, Reply{Code: ReplyOK, Result: valid.Result}, lost{}},
		"half a length":          {RequestOperation, Reply{Code: ReplyForgotten, Result: valid.Result[:7]}, lost{}},
		"one byte less":          {RequestBundle, Reply{Code: ReplyForgotten, Result: valid.Result[:len(valid.Result)-1]}, lost{}},
	} {
		var got lost

		got.from, got.n, got.size, got.ok = row.reply.Lost(row.request, 3)

		require.Equal(t, row.want, got, name)
	}
}
