package message_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// accepts adapts a parser, so that it only reports whether its input is valid.
func accepts[T any](parse func([]byte) (T, error)) func([]byte) bool {
	return func(b []byte) bool {
		_, err := parse(b)
		return err == nil
	}
}

func acceptsBundle(b []byte) bool {
	_, ok := ParseBundle(b)
	return ok
}

func acceptsPart(b []byte) bool {
	_, _, err := ParsePart(b, 2)
	return err == nil
}

func acceptsPostponement(b []byte) bool {
	_, ok := ParsePostponement(b, 2)
	return ok
}

// An encoding must fill its input: it is refused if it is cut at any byte, or followed by another byte (spec D1).
func TestEncodingsCutAtEachByte(t *testing.T) {
	w := founded(t).after(8, 1, 1, 1, 1)
	request, fields := w.request(0, 1), [][]byte{[]byte("one"), []byte("two")}
	replies := []Reply{{Result: make([]byte, 100)}, {Result: []byte("result")}}
	for name, row := range map[string]struct {
		encoding []byte
		accepts  func([]byte) bool
	}{
		"request":           {request.AppendFlat(nil), accepts(ParseFlat)},
		"batch":             {AppendBatch(nil, []Request{request, request}), accepts(ParseBatch)},
		"bundle":            {AppendBundle(nil, fields), acceptsBundle},
		"part":              {AppendParts(nil, fields), acceptsPart},
		"replies":           {AppendReplies(nil, replies), accepts(ParseReplies)},
		"postponement":      {Postponement{Executed: 1}.Append(nil), acceptsPostponement},
		"members":           {w.members.AppendFlat(nil), accepts(ParseMembers)},
		"change":            {w.change(w.members.List(), 0, 1, 2).AppendFlat(nil), accepts(ParseChange)},
		"epoch certificate": {AppendEpochCerts(nil, w.validator.Epochs().Certs()...), accepts(ParseEpochCerts)},
	} {
		require.True(t, row.accepts(row.encoding), name)
		for n := 1; n < len(row.encoding); n++ {
			require.False(t, row.accepts(row.encoding[:n:n]), "%s, %d bytes", name, n)
		}
		require.False(t, row.accepts(append(row.encoding, 0)), "%s, one byte more", name)
	}
}

// Members are parsed as they were encoded. Only those of epoch 0 have no addresses.
func TestParseMembers(t *testing.T) {
	for epoch, address := range []string{"", "a:1"} {
		members, err := NewMembers(Epoch(epoch), []Member{{ID: 1, Power: 1, Address: address}})
		require.NoError(t, err)

		parsed, err := ParseMembers(members.AppendFlat(nil))

		require.NoError(t, err)
		require.Equal(t, members, parsed)
	}
}

// No list in a change is longer than a membership can be (spec D1).
func TestLongestListInAChange(t *testing.T) {
	for votes, want := range map[int]error{quorum.MembersMax: nil, quorum.MembersMax + 1: ErrForm} {
		c := Change{Votes: make([]CertVote, votes)}

		_, err := ParseChange(c.AppendFlat(nil))

		require.ErrorIs(t, err, want, "%d votes", votes)
	}
}

// A count that the input cannot hold is refused before memory is spent on the elements (spec D1).
func TestFalseCountAllocatesNoList(t *testing.T) {
	count := binary.BigEndian.AppendUint32(nil, quorum.MembersMax)
	noMembers := make([]byte, len(Digest{})+4)
	change := slices.Concat(noMembers, count)

	forVotes := testing.AllocsPerRun(10, func() { _, _ = ParseChange(change) })
	forReplies := testing.AllocsPerRun(10, func() { _, _ = ParseReplies(count) })

	require.Less(t, forVotes, 10.0)
	require.Zero(t, forReplies)
}

// A step has one encoding, which differs from that of a change without a plan (spec G15).
func TestStepWithoutAPlanIsMalformed(t *testing.T) {
	step := Change{Step: StepID{Plan: Digest{7}}}
	encoding := step.AppendFlat(nil)
	plan := len(new(Change).AppendFlat(nil))
	require.True(t, accepts(ParseChange)(encoding))

	encoding[plan] = 0

	require.False(t, accepts(ParseChange)(encoding))
}

// A primary cannot build a payload that the backups would not parse (spec B4, N1).
func TestNewBatchRefusesMalformedRequests(t *testing.T) {
	for _, list := range [][]Request{nil, {{Number: 0}}} {
		_, err := NewBatch(list)

		require.ErrorIs(t, err, ErrBatch)
	}
}
