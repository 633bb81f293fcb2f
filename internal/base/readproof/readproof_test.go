package readproof

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Package cert tests the format against docs/proofs.md.

func TestParseChallenge(t *testing.T) {
	text := "aB" + strings.Repeat("0", 62)
	challenge, err := ParseChallenge(text)
	require.NoError(t, err)
	require.Equal(t, [32]byte{0xab}, challenge)

	for _, bad := range []string{"", text[2:], text + "0", text + "00"} {
		_, err := ParseChallenge(bad)
		require.Error(t, err, bad)
	}
}

func TestParseReportsTruncation(t *testing.T) {
	p := Proof{Certs: []byte("c"), Query: []byte("q"), Answer: []byte{0, 1}}
	encoded := p.Encode()
	require.Len(t, encoded, p.Size())
	for n := len(Header); n < len(encoded); n++ {
		_, err := Parse(encoded[:n:n])
		require.ErrorContains(t, err, "truncated", "%d bytes", n)
	}
}
