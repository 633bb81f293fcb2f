package soak

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

const (
	holdTime   = 5 * time.Second
	eventsKept = 50_000
	expiredKey = "expired"
)

// TestMain also makes the test binary a replica.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "node" {
		os.Exit(m.Run())
	}
	twothirds.Main(state.Opener(rules))
}

// rules count the operations of each account. An operation also leaves an event, and a hold that expires. The state is
// bounded, because the accounts and the retained events are.
var rules = state.Config{
	Apply:        apply,
	Expire:       expire,
	Query:        func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(string(q.Data)), nil },
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil },
	Migrate: func(tx *state.Tx) error {
		tx.KeepEvents(eventsKept, 16<<20)
		return nil
	},
}

// apply executes "ACCOUNT NOTE", and returns the account's new count.
func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	account, note, _ := bytes.Cut(op.Data, []byte(" "))
	count := increment(tx, string(account))
	hold := fmt.Sprintf("hold/%s/%s", account, count)
	tx.Set(hold, note)
	tx.SetDeadlineAfter(hold, holdTime)
	tx.Emit(account)
	return count, nil
}

func expire(tx *state.Tx, hold string) error {
	tx.Delete(hold)
	increment(tx, expiredKey)
	return nil
}

func increment(tx *state.Tx, key string) []byte {
	count := fmt.Append(nil, decimal(tx.Get(key))+1)
	tx.Set(key, count)
	return count
}

// decimal returns the number in b, or 0 for a missing key.
func decimal(b []byte) int {
	n, _ := strconv.Atoi(string(b))
	return n
}

func TestEachHoldExpires(t *testing.T) {
	s := statetest.Open(t, rules)
	for _, want := range []string{"1", "2"} {
		count, err := s.Apply([]byte("a note"))
		require.NoError(t, err)
		require.Equal(t, want, count)
	}

	s.Advance(2 * holdTime)

	s.View(func(v *state.View) {
		require.Equal(t, 2, decimal(v.Get(expiredKey)))
		require.Nil(t, v.Get("hold/a/1"))
	})
}
