package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// Edition 3 is frozen (spec X21). Never update these scenarios or their transcripts in testdata/edition3.

// timedRules count their operations. The operation "now" also returns the time, although it has called Keep and recovers.
var timedRules = state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
	tx.Set("count", append(tx.Get("count"), '|'))
	tx.Keep()
	if string(op.Data) != "now" {
		return op.Data, nil
	}
	defer func() { _ = recover() }()
	return fmt.Append(nil, tx.Now().Unix()), nil
}}

// fromClient executes a block with the operations of a key that is no member's.
func (s *transcript) fromClient(title string, ops ...[]byte) {
	s.sender = memberKey(9)
	s.block(title, ops...)
	s.sender = memberKey(0)
}

func readingAt(seconds uint64, after message.Seq) []byte {
	at := seconds * uint64(time.Second)
	return readings.Reading{Earliest: at, Latest: at, Block: after}.Op()
}

func TestFormatOfEdition3Founding(t *testing.T) {
	editions := []int{2, 3, 0, 4}
	s := newTranscript(t, state.Config{NewestVersion: 3, Migrate: func(tx *state.Tx) error {
		tx.Get("before")
		tx.AdoptEdition(editions[tx.Version()])
		tx.AllowReset()
		return nil
	}})
	s.level = 4

	s.block("the first migration already has edition 3")
	s.version++
	s.block("adopting it does nothing")
	s.version++
	s.block("nor does adopting edition 0")
	s.version++
	s.block("an unknown edition fails")

	s.check("edition3/founding.txt")
}

func TestFormatOfEdition3Time(t *testing.T) {
	now := []byte("now")
	s := newTranscript(t, timedRules)
	s.level = 4

	s.fromClient("rules that have not asked keep no time", []byte("plain"))
	s.block("a member does not wait, and asks for no fresh time", now, []byte(readings.Request))
	s.block("a reading", readingAt(100, 2))
	s.fromClient("a client's first question is postponed, with the operation after it", []byte("before"), now, []byte("after"))
	s.block("a member can now request readings, but this one is too old", []byte(readings.Request), readingAt(200, 3))
	s.fromClient("so the question is postponed again", now)
	s.block("a reading after the first question", readingAt(300, 4))
	s.fromClient("the question has its answer", now)

	s.check("edition3/time.txt")
}

func TestFormatOfEdition3Adoption(t *testing.T) {
	rules := timedRules
	rules.NewestVersion = 1
	rules.Migrate = func(tx *state.Tx) error {
		tx.AdoptEdition(2 + int(tx.Version()))
		return nil
	}
	s := newTranscript(t, rules)
	s.level = 2

	s.fromClient("edition 2 begins in 1970", []byte("now"))
	s.version++
	s.fromClient("a block that cannot postpone fails the question, which keeps what it has kept", []byte("now"), []byte("after"))
	s.block("a reading", readingAt(100, 2))
	s.fromClient("the question has its answer", []byte("now"))

	s.check("edition3/adoption.txt")
}

func TestFormatOfEdition3Users(t *testing.T) {
	rules := timedRules
	rules.Query = func(v *state.View, _ pbft.Query) ([]byte, error) { return []byte(v.User()), nil }
	rules.Migrate = func(tx *state.Tx) error {
		tx.RequireSignatures("shop")
		return nil
	}
	s := newTranscript(t, rules)
	s.level = 4
	alice := func(nonce uint64, payload string) []byte { return envelope(t, "alice", "shop", nonce, payload) }
	query, err := signed.SignQuery(statetest.Key("alice"), "shop", time.Unix(50, 0), nil)
	if err != nil {
		t.Fatal(err)
	}

	s.block("signatures begin the time")
	s.ask("a query before its expiry", query)
	s.block("and make it fresh", []byte(readings.Request), readingAt(100, 1))
	s.ask("after it", query)
	s.fromClient("the store refuses a withdrawal, which uses its nonce", alice(1, signed.Withdrawal), alice(1, "draft"), alice(1, signed.Withdrawal))
	s.fromClient("a postponed question leaves its nonce unused", alice(2, "now"))
	s.block("a reading", readingAt(200, 4))
	s.fromClient("so it is executed", alice(2, "now"))

	s.check("edition3/users.txt")
}

func TestFormatOfEdition3Keys(t *testing.T) {
	s := newTranscript(t, state.Config{NewestVersion: 1, Migrate: func(tx *state.Tx) error { return adopting(2 + int(tx.Version()))(tx) }})
	verify := func(tx *state.Tx) (any, error) {
		return tx.Verify(crypto.PublicKey{}, []byte("anything"), make([]byte, crypto.SignatureSize)), nil
	}

	s.do("anybody can sign under the zero key", verify)
	s.version++
	s.do("until edition 3", verify)

	s.check("edition3/keys.txt")
}
