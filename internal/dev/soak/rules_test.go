package soak

import (
	"errors"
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
	"github.com/twothirds-bft/twothirds/state/table"
)

const (
	holdTime   = 5 * time.Second
	eventsKept = 50_000
	deployment = "soak.example.com"

	expiredKey = "expired" // as a query, it asks how many holds have expired
	heldQuery  = "held"    // asks how many have not
	totalQuery = "total"   // asks for the sum of the signer's counts
)

// TestMain also makes the test binary a replica.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "node" {
		os.Exit(m.Run())
	}
	twothirds.Main(state.Opener(rules))
}

// An account belongs to the user who has first updated it.
type account struct {
	Name  string `json:"name"`
	Owner string `json:"owner"`
	Count int    `json:"count"`
}

type hold struct {
	Name    string `json:"name"`
	Account string `json:"account"`
	Note    []byte `json:"note"`
}

var (
	accounts  = table.New("accounts", func(a account) string { return a.Name })
	byOwner   = table.NewIndex(accounts, "owner", func(a account) string { return a.Owner })
	holds     = table.New("holds", func(h hold) string { return h.Name })
	byAccount = table.NewIndex(holds, "account", func(h hold) string { return h.Account })
)

// rules count the signed operations of each account. An operation also leaves an event, and a hold that expires. The
// state is bounded, because the users, the accounts and the retained events are.
var rules = state.Config{
	Apply:        apply,
	Expire:       expire,
	Query:        query,
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil },
	Migrate: func(tx *state.Tx) error {
		tx.RequireSignatures(deployment)
		tx.KeepEvents(eventsKept, 16<<20)
		return nil
	},
}

// update is the payload of an operation.
type update struct {
	Account string `json:"account"`
	Note    []byte `json:"note"`
}

// apply returns the account's new count.
func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	var u update
	if err := tx.Decode(op.Data, &u); err != nil {
		return nil, err
	}
	a, ok := accounts.Get(tx, u.Account)
	if !ok {
		a = account{Name: u.Account, Owner: tx.User()}
	}
	a.Count++
	h := hold{Name: fmt.Sprint(a.Name, "/", a.Count), Account: a.Name, Note: u.Note}
	tx.SetDeadlineAfter(h.Name, holdTime)
	tx.Emit([]byte(a.Name))
	return fmt.Append(nil, a.Count), errors.Join(accounts.Put(tx, a), holds.Put(tx, h))
}

func expire(tx *state.Tx, name string) error {
	holds.Delete(tx, name)
	tx.Set(expiredKey, fmt.Append(nil, decimal(tx.Get(expiredKey))+1))
	return nil
}

// query answers with a number. Any query other than the three constants asks for the count of an account.
func query(v *state.View, q pbft.Query) ([]byte, error) {
	n := 0
	switch name := string(q.Data); name {
	case expiredKey:
		n = decimal(v.Get(expiredKey))
	case heldQuery:
		for range byAccount.All(v) {
			n++
		}
	case totalQuery:
		for a := range byOwner.All(v, v.User()) {
			n += a.Count
		}
	default:
		a, _ := accounts.Get(v, name)
		n = a.Count
	}
	return fmt.Append(nil, n), nil
}

// decimal returns the number in b, or 0 for a missing key.
func decimal(b []byte) int {
	n, _ := strconv.Atoi(string(b))
	return n
}

func TestEachHoldExpires(t *testing.T) {
	s := statetest.Open(t, rules)
	ask := func(user, query string) string {
		answer, err := s.QuerySigned(user, []byte(query))
		require.NoError(t, err)
		return answer
	}
	for _, want := range []string{"1", "2"} {
		count, err := s.ApplySigned("alice", []byte(`{"account": "a"}`))
		require.NoError(t, err)
		require.Equal(t, want, count)
	}
	require.Equal(t, "2", ask("alice", heldQuery))

	s.Advance(2 * holdTime)

	require.Equal(t, "2", ask("alice", expiredKey))
	require.Equal(t, "0", ask("alice", heldQuery))
	require.Equal(t, "2", ask("alice", totalQuery))
	require.Equal(t, "0", ask("bob", totalQuery))
}
