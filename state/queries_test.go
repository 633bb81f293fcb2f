package state_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func signedQuery(t *testing.T, deployment string, expires int64) []byte {
	query, err := signed.SignQuery(statetest.Key("alice"), deployment, time.Unix(expires, 0), []byte("+mine"))
	require.NoError(t, err)
	return query
}

func (s *echoStore) ask(query []byte) string {
	answer, err := s.Query(pbft.Query{Data: query})
	if err != nil {
		return err.Error()
	}
	return string(answer)
}

// Only a valid signed query has a user, and queries and operations cannot pass for each other (spec X20).
func TestSignedQueries(t *testing.T) {
	s := &echoStore{Store: openStore(t, echoRules, memoryDir(t))}
	query := signedQuery(t, "shop", 1)
	op := envelope(t, "alice", "shop", 1, "+mine")
	relabelled := bytes.Replace(op, []byte("user"), []byte("query"), 1)
	answer := statetest.User("alice") + " asks +mine"

	require.Equal(t, answer, s.ask(query), "before block 1")
	require.EqualValues(t, signed.ErrSignature, s.ask(relabelled), "before block 1")

	s.Execute(s.block())
	require.Equal(t, " asks "+string(query), s.ask(query), "edition 0")
	require.Equal(t, " asks "+storequery.Time, s.ask([]byte(storequery.Time)), "edition 0")

	s.version = 1
	s.Execute(s.block())
	require.Equal(t, answer, s.ask(query))
	require.Equal(t, " asks all", s.ask([]byte("all")))
	require.Equal(t, " asks "+string(op), s.ask(op))
	require.EqualValues(t, signed.ErrSignature, s.ask(relabelled))
	require.EqualValues(t, signed.ErrQueryMalformed, s.ask(query[:len(query)-1]))
	require.EqualValues(t, signed.ErrQueryMalformed, s.ask([]byte("twothirds-query-1")))
	require.EqualValues(t, signed.ErrQueryDeployment, s.ask(signedQuery(t, "test", 1)))
	require.EqualValues(t, "-"+signed.ErrMalformed, s.submit(query))
	require.EqualValues(t, "-"+signed.ErrSignature, s.submit(bytes.Replace(query, []byte("query"), []byte("user"), 1)))
}

func TestSignedQueryNeedsADeployment(t *testing.T) {
	rules := echoRules
	rules.Migrate = func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		return nil
	}
	s := &echoStore{Store: openStore(t, rules, memoryDir(t))}
	s.Execute(s.block())

	require.EqualValues(t, signed.ErrQueryDeployment, s.ask(signedQuery(t, "shop", 1)))
}

func TestSignedQueryExpires(t *testing.T) {
	s := statetest.Open(t, state.Config{Apply: signedRules.Apply, Query: echoRules.Query, Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		tx.RequireSignatures("shop")
		tx.RequireFreshNow()
		return nil
	}})
	s.Advance(time.Hour)
	var passed int64 // the last whole second before the agreed time
	s.View(func(v *state.View) { passed = v.Now().Add(-1).Unix() })

	for expires, want := range map[int64]error{passed: signed.ErrQueryExpired, passed + 1: nil, 1 << 62: nil} {
		_, err := s.Query(signedQuery(t, "shop", expires))
		require.ErrorIs(t, err, want, expires)
	}
}

func TestStoreTellsTheHighestNonce(t *testing.T) {
	s := &echoStore{Store: openStore(t, echoRules, memoryDir(t))}
	query := "twothirds-query-1?nonce " + statetest.User("alice")
	require.Equal(t, query+" 0", s.ask([]byte(query)), "before block 1")

	s.submit(envelope(t, "alice", "shop", 50, "+"))
	require.Equal(t, " asks "+query, s.ask([]byte(query)), "edition 0")

	s.version = 1
	s.submit(envelope(t, "bob", "shop", 5000, "+"))
	highest := uint64(50)
	for i := range uint64(600) {
		require.Equal(t, fmt.Sprint(query, " ", highest), s.ask([]byte(query)))
		s.submit(envelope(t, "alice", "shop", i^21, "+"))
		highest = max(highest, i^21)
	}
	require.EqualValues(t, signed.ErrQueryMalformed, s.ask([]byte(query+"0")))
}

func TestStoreTellsTheTimeWithoutAQueryHook(t *testing.T) {
	s := statetest.Open(t, state.Config{Apply: signedRules.Apply, Migrate: func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		tx.RequireFreshNow()
		return nil
	}})
	s.Advance(time.Hour)

	answer, err := s.Query([]byte("twothirds-query-1?time"))

	require.NoError(t, err)
	s.View(func(v *state.View) { require.Equal(t, fmt.Sprint("twothirds-query-1?time ", v.Now().Unix()), answer) })
}
