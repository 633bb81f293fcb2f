package state_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// Edition 1 is frozen (spec X21). Never update these scenarios or their transcripts in testdata/edition1.

func TestFormatOfEdition1Adoption(t *testing.T) {
	editions := []int{0, 1, 1, 0}
	s := newTranscript(t, state.Config{NewestVersion: 3, Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(editions[tx.Version()])
		return nil
	}})
	decode := func(tx *state.Tx) (any, error) { return "", tx.Decode([]byte(`{"a":1}`), new(struct{})) }

	s.do("edition 0 is not stored", decode)
	s.do("an operation cannot adopt an edition", func(tx *state.Tx) (any, error) {
		tx.AdoptEdition(1)
		return "", nil
	})
	s.version++
	s.do("edition 1 applies in the block that adopts it", decode)
	s.version++
	s.block("adopt it again")
	s.do("a panic is charged for the writes that it discards", func(tx *state.Tx) (any, error) {
		tx.Set("kept", nil)
		tx.Emit([]byte("kept"))
		tx.Keep()
		tx.Set("discarded", nil)
		tx.Emit([]byte("discarded"))
		panic("bug")
	})
	s.do("the method of an error panics", func(*state.Tx) (any, error) { return "", struct{ error }{} })
	s.do("a limit counts before a later panic", func(tx *state.Tx) (any, error) {
		defer func() { panic("bug") }()
		tx.Set(strings.Repeat("k", 4097), nil)
		return "", nil
	})
	s.version++
	s.block("a migration back to edition 0 fails")

	s.check("edition1/adoption.txt")
}

// newSignedTranscript has rules that adopt edition 1 in version 1. A payload is the result that it wants, or else panics.
func newSignedTranscript(t *testing.T) *transcript {
	return newTranscript(t, state.Config{
		NewestVersion: 1,
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(int(tx.Version()))
			tx.RequireSignatures([]string{"shop", "ignored"}[tx.Version()])
			tx.RequireFreshNow()
			return nil
		},
		Apply: func(_ *state.Tx, op pbft.Op) ([]byte, error) {
			if op.Data[0] == '-' {
				return nil, errors.New(string(op.Data[1:]))
			}
			return op.Data[1:], nil
		},
		Query: func(v *state.View, q pbft.Query) ([]byte, error) {
			return append([]byte(v.User()+" asks "), q.Data...), nil
		},
	})
}

func TestFormatOfEdition1Users(t *testing.T) {
	s := newSignedTranscript(t)
	alice := func(nonce uint64, payload string) []byte { return envelope(t, "alice", "shop", nonce, payload) }
	forged := func(signed []byte) []byte { return bytes.Replace(signed, []byte("+"), []byte("-"), 1) }
	long := strings.Repeat("v", 64)
	outcomes := [][]byte{alice(6, "+"), alice(7, "-no"), alice(8, ""), alice(9, "+"+long), alice(10, "+v"+long), alice(11, "-v"+long)}

	s.ask("any deployment passes before block 1", signedQuery(t, "other", 0))
	s.block("nonce 5 in edition 0", alice(5, "+old"))
	s.version++
	s.block("nonce 5 again, and nonce 4 twice", alice(5, "+old"), alice(4, "+new"), alice(4, "+new"))
	s.block("no envelope, another deployment, a forgery", []byte("+"), envelope(t, "alice", "ignored", 6, "+"), forged(alice(6, "+")))
	s.block("no value, a refusal, a panic, 64 bytes, 65 bytes, a refusal of 65 bytes", outcomes...)
	s.block("their repeats", outcomes...)
	s.block("another payload for nonce 6", alice(6, "+other"))

	s.block("the time reaches 100 s", []byte("twothirds clock reading: 100000000000 to 100000000000 ns, after block 6"))
	s.ask("expires at 100 s", signedQuery(t, "shop", 100))
	s.ask("expires at 99 s", signedQuery(t, "shop", 99))
	s.ask("expires at 2^62 s", signedQuery(t, "shop", 1<<62))
	s.ask("forged", forged(signedQuery(t, "shop", 100)))
	s.ask("forged and expired", forged(signedQuery(t, "shop", 99)))
	s.ask("forged, expired and for another deployment", forged(signedQuery(t, "other", 99)))
	s.ask("malformed", []byte("twothirds-query-10"))
	s.ask("anonymous", []byte("twothirds-query-2"))

	s.check("edition1/users.txt")
}

// TestFormatOfWindows has the bytes of a chunk. This test pins when chunks are split and dropped.
func TestFormatOfEdition1Window(t *testing.T) {
	s := newSignedTranscript(t)
	everyOther := func(first, last uint64) (ops [][]byte) {
		for nonce := first; nonce <= last; nonce += 2 {
			ops = append(ops, envelope(t, "alice", "shop", nonce, "+"))
		}
		return ops
	}

	s.block("edition 0")
	s.version++
	s.block("the even nonces from 2 to 32", everyOther(2, 32)...)
	s.block("the odd nonces from 1 to 13 join the older chunk", everyOther(1, 13)...)
	s.block("nonce 15 splits it", everyOther(15, 15)...)
	s.block("the even nonces from 34 to 496 make 256 outcomes", everyOther(34, 496)...)
	s.block("nonce 1 is remembered", everyOther(1, 1)...)
	s.block("the unused nonce 0 is too old", everyOther(0, 0)...)
	s.block("nonce 498", everyOther(498, 498)...)
	s.block("nonce 1 is too old", everyOther(1, 1)...)
	s.block("the even nonces from 500 to 510", everyOther(500, 510)...)
	s.block("nonce 512 drops the oldest chunk", everyOther(512, 512)...)

	s.check("edition1/window.txt")
}
