package wal

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// Whoever has a log can compute its checksums. A field that no writer produces is refused all the same.
func TestImpossibleHeadersWithValidChecksums(t *testing.T) {
	const off = segmentHeaderBytes
	k := newKey(7, 1)
	for name, change := range map[string]func(h []byte){
		"none":                   func([]byte) {},
		"an unknown kind":        func(h []byte) { h[28] = kindMark + 1 },
		"an overlong entry":      func(h []byte) { le.PutUint32(h[12:], storage.EntryBytesMax+1) },
		"durable beyond its end": func(h []byte) { le.PutUint32(h[24:], off+1) },
	} {
		h := k.appendRecord(nil, off, off, kindRecord, storage.Record{Index: 1})
		change(h)
		le.PutUint32(h, k.sum(h, off))

		_, ok := k.parse(h, off)

		require.Equal(t, name == "none", ok, name)
	}

	b := make([]byte, segmentHeaderBytes)
	segmentHeader{head: segmentHeaderBytes - 1}.encode(b)
	_, reason := parseSegmentHeader(b)
	require.NotEmpty(t, reason)
}

// A file that shrinks while a record is read says nothing about that record, which must not count as a torn tail.
func TestShortReadIsNoBadRecord(t *testing.T) {
	k := newKey(7, 1)
	b := k.appendRecord(nil, 0, 0, kindRecord, storage.Record{Index: 1, Data: []byte("data")})
	for n := range b {
		_, _, err := scanFrom(bytes.NewReader(b[:n]), 0, int64(len(b)), k).next()

		require.ErrorIs(t, err, io.ErrUnexpectedEOF, "%d bytes", n)
	}
}

// After damage, reading resumes at an intact header, and not at bytes that only have the segment's tag.
func TestSearchSkipsDamagedHeaders(t *testing.T) {
	k := newKey(7, 1)
	var b []byte
	for range 3 {
		b = k.appendRecord(b, int64(len(b)), 0, kindRecord, storage.Record{Index: 1})
	}
	b[recordHeaderBytes]++

	at, err := findRecord(bytes.NewReader(b), int64(len(b)), k, 0, 0)

	require.NoError(t, err)
	require.EqualValues(t, 2*recordHeaderBytes, at)
}
