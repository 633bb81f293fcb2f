package statetest_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	envelopes "github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

var errNoVote = errors.New("that is no vote")

// poll returns rules that count signed votes, and pass only a withdrawal to a function.
func poll(newest uint32, withdrawn func(*state.Tx) error) state.Config {
	return state.Config{
		NewestVersion: newest,
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(2)
			tx.RequireSignatures("poll")
			return nil
		},
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			if string(op.Data) == envelopes.Withdrawal {
				return nil, withdrawn(tx)
			}
			add(tx, "votes of "+tx.User(), 1)
			return nil, nil
		},
	}
}

var votes = statetest.Test{Level3: true, Runs: 1, Steps: 20, Workload: func(d *statetest.Draw, _ *state.View) []byte {
	return d.Sign("alice", []byte("yes"))
}}

func TestWithdrawalWithAnEffectIsFound(t *testing.T) {
	for want, withdrawn := range map[string]func(*state.Tx) error{
		`accepts a withdrawal.*"twothirds-withdrawal" by alice +-> ok`: func(tx *state.Tx) error {
			if number(tx.Get("votes of "+tx.User())) < 3 { // neither a stranger nor an empty state shows the mistake
				return errNoVote
			}
			return nil
		},
		`refuses a withdrawal, but keeps writes.*"attempts"`: func(tx *state.Tx) error {
			add(tx, "attempts", 1)
			tx.Keep()
			return errNoVote
		},
		`panics on a withdrawal \(no vote\).*panic +\S*withdrawal_test.go`: func(*state.Tx) error { panic("no vote") },
	} {
		report := failure(t, func(t testing.TB) { statetest.Check(t, poll(0, withdrawn), votes) })

		require.Regexp(t, `(?s)^in version 0, Apply `+want+`.*what to do.*signed.Withdrawal`, report)
	}
}

func TestWithdrawalInAnOlderVersionIsOnlyNoted(t *testing.T) {
	old := poll(0, func(*state.Tx) error { return nil })
	next := poll(1, func(tx *state.Tx) error {
		if tx.Version() == 0 {
			return nil
		}
		add(tx, "discarded", 1)
		return errNoVote
	})

	checked := passing(t, func(t testing.TB) { statetest.Check(t, next, votes) })
	upgraded := passing(t, func(t testing.TB) { statetest.Upgrade(t, old, next, votes) })

	for _, logged := range []string{checked, upgraded} {
		require.Contains(t, logged, "note: in version 0, Apply accepts a withdrawal")
		require.Contains(t, logged, "once version 1 has begun")
		require.NotContains(t, logged, "note: in version 1")
	}
}

func TestOnlySignedUsersWithdraw(t *testing.T) {
	rules := poll(0, func(*state.Tx) error { return nil })
	rules.Migrate = editions(2)

	logged := passing(t, checkingOlder(rules))

	require.NotContains(t, logged, "withdrawal")
}

// ballot returns rules that take any payload for a vote, and give each user one.
func ballot(newest uint32) state.Config {
	rules := poll(newest, nil)
	rules.Apply = func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		if tx.Get("vote of "+tx.User()) != nil {
			return nil, errors.New("you have voted")
		}
		add(tx, "vote of "+tx.User(), 1)
		return nil, nil
	}
	return rules
}

func TestWithdrawalIsFoundAfterAllUsersHaveVoted(t *testing.T) {
	report := failure(t, func(t testing.TB) { statetest.Check(t, ballot(1), votes) })

	require.Regexp(t, `(?s)^in version 1, Apply accepts a withdrawal.*"twothirds-withdrawal" by a new user +-> ok`, report)
}

func TestVersionWithoutAWithdrawalIsNotRecommended(t *testing.T) {
	test := votes
	test.Workload = func(d *statetest.Draw, v *state.View) []byte {
		if v.Version() == 1 {
			return []byte("unsigned")
		}
		return votes.Workload(d, v)
	}

	logged := passing(t, func(t testing.TB) { statetest.Check(t, ballot(1), test) })

	require.Contains(t, logged, "note: in version 0, Apply accepts a withdrawal")
	require.NotContains(t, logged, "once version 1 has begun")
}
