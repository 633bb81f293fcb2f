package statetest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	envelopes "github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// till returns rules with signed users that adopt edition 1 in their newest version.
func till(newest uint32) state.Config {
	return state.Config{
		NewestVersion: newest,
		Migrate: func(tx *state.Tx) error {
			if tx.Version() == newest {
				tx.AdoptEdition(1)
			}
			tx.RequireSignatures("till")
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			tx.Emit(nil)
			switch string(op.Data) {
			case "pay":
				return fmt.Append(nil, tx.LastEvent()), nil
			case "long":
				return bytes.Repeat([]byte("x"), envelopes.RememberedBytes+1), nil
			}
			return nil, errors.New("no funds")
		},
		Query: func(v *state.View, _ pbft.Query) ([]byte, error) { return []byte(v.User()), nil },
	}
}

var payments = statetest.Test{Level3: true, Runs: 2, Steps: 50, Workload: func(d *statetest.Draw, _ *state.View) []byte {
	return d.Sign(d.OneOf("alice", "bob"), []byte(d.OneOf("pay", "long", "too much")))
}}

func payment(nonce uint64, payload string) []byte {
	envelope, _ := envelopes.Sign(statetest.Key("alice"), "till", nonce, []byte(payload))
	return envelope
}

func TestApplyReportsARepeat(t *testing.T) {
	s := older.Open(t, till(0))
	_, _ = s.Apply(payment(1, "pay"))
	_, _ = s.Apply(payment(2, "too much"))
	_, _ = s.Apply(payment(3, "long"))

	for want, envelope := range map[string][]byte{
		`the envelope is a repeat: succeeded in block 2 with "1"`:      payment(1, "pay"),
		`the envelope is a repeat: refused in block 3 with "no funds"`: payment(2, "too much"),
		`the envelope is a repeat: succeeded in block 4`:               payment(3, "long"),
		`another envelope has used the nonce`:                          payment(2, "pay"),
	} {
		_, err := s.Apply(envelope)
		require.ErrorAs(t, err, new(*statetest.RepeatError))
		require.EqualError(t, err, want)
	}
	require.Len(t, s.Events(), 2)
}

func TestEnvelopesAreRepeatedAndPostponed(t *testing.T) {
	longtest.Slow(t)
	const want = `[1-9]\d* envelopes were told an earlier outcome, and [1-9]\d* were postponed`

	require.Regexp(t, want, passing(t, func(t testing.TB) { statetest.Upgrade(t, till(1), till(1), payments) }))
}

func TestWorkloadMayReuseNonces(t *testing.T) {
	test := statetest.Test{Runs: 1, Steps: 20, Workload: func(d *statetest.Draw, _ *state.View) []byte {
		d.Signature(nil)
		return payment(uint64(d.Int(5)), d.OneOf("pay", "long"))
	}}

	summary := passing(t, func(t testing.TB) { statetest.Check(t, till(0), test) })

	require.Contains(t, summary, "the nonce of the envelope is used or too old")
	require.NotContains(t, summary, "Tx.Keep")
}

func TestClusterRepeatsEnvelopes(t *testing.T) {
	longtest.Only(t)
	log := &logged{T: t}

	statetest.CheckCluster(log, till(1), payments, adversary.Worlds(6), adversary.ShrinkFor(0))

	require.Regexp(t, `[1-9]\d* envelopes were told an earlier outcome`, log.text)
	require.Regexp(t, `\d with a postponed operation`, log.text)
}

func TestQuerySigned(t *testing.T) {
	user, err := statetest.Open(t, till(0)).QuerySigned("bob", nil)

	require.NoError(t, err)
	require.Equal(t, statetest.User("bob"), user)
}

func TestProbesOfQueriesAreSigned(t *testing.T) {
	rules := till(0)
	rules.Query = func(v *state.View, q pbft.Query) ([]byte, error) {
		var ask map[string]any
		if json.Unmarshal(q.Data, &ask) == nil && v.User() == statetest.User("bob") && ask["limit"] == true {
			panic("the limit is no number")
		}
		return nil, nil
	}
	test := payments
	test.Runs, test.Steps = 1, 12
	test.Queries = func(d *statetest.Draw, _ *state.View) []byte { return d.SignQuery("bob", []byte(`{"limit": 1}`)) }

	report := failure(t, func(t testing.TB) { statetest.Check(t, rules, test) })

	require.Regexp(t, `(?s)the limit is no number.*by bob`, report)
}
