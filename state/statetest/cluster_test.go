package statetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// logged takes the log of a test.
type logged struct {
	*testing.T
	text string
}

func (l *logged) Logf(format string, args ...any) { l.text += fmt.Sprintf(format, args...) }

// The service has consecutive nonces, which the workload must read from the state.
func TestClusterExecutesMostOperations(t *testing.T) {
	longtest.Slow(t)
	log := &logged{T: t}
	counters := state.Config{Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		user, nonce, _ := strings.Cut(string(op.Data), " ")
		if nonce != string(tx.Get(user)) {
			return nil, errors.New("wrong nonce")
		}
		tx.Set(user, []byte(nonce+"i"))
		return nil, nil
	}}
	workload := func(d *statetest.Draw, v *state.View) []byte {
		user := fmt.Sprint(d.Int(20))
		return []byte(user + " " + string(v.Get(user)))
	}

	statetest.CheckCluster(log, counters, statetest.Test{Workload: workload}, adversary.Worlds(6))

	t.Log(log.text)
	require.Regexp(t, `refused \d+ of \d+ operations \([1-4]?\d\.\d%\)`, log.text)
}

func TestClusterFindsMistakes(t *testing.T) {
	longtest.Only(t)
	store := func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Set("last", op.Data)
		return nil, nil
	}
	refuse := func(*state.Tx, pbft.Op) ([]byte, error) { return nil, errors.New("no") }
	plain := func(*statetest.Draw, *state.View) []byte { return []byte("a") }
	for want, c := range map[string]struct {
		apply func(*state.Tx, pbft.Op) ([]byte, error)
		test  statetest.Test
	}{
		"NO WORK WAS DONE":  {refuse, statetest.Test{Workload: plain}},
		"a wrong signature": {store, statetest.Test{Workload: func(d *statetest.Draw, _ *state.View) []byte { return d.Sign("alice", nil) }}},
		"it is stored": {store, statetest.Test{Workload: plain, Invariant: func(v *state.View) error {
			if v.Get("last") != nil {
				return errors.New("it is stored")
			}
			return nil
		}}},
	} {
		report := failure(t, func(t testing.TB) {
			statetest.CheckCluster(t, state.Config{Apply: c.apply}, c.test, adversary.Worlds(3), adversary.ShrinkFor(0))
		})
		require.Contains(t, report, want)
	}
}

// Rules that only ask whether a deadline has expired pass, unless the test draws late operations.
func TestLateOperations(t *testing.T) {
	longtest.Slow(t)
	naive := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			_, open := tx.Deadline("end")
			if !open && string(op.Data) != "open" {
				return nil, errors.New("closed")
			}
			if !open {
				tx.SetDeadlineAfter("end", time.Hour)
			}
			return nil, nil
		},
		Expire: func(*state.Tx, string) error { return nil },
	}
	bids := statetest.Test{Runs: 4, Workload: func(d *statetest.Draw, v *state.View) []byte {
		op := d.OneOf("open", "bid")
		if end, _ := v.Deadline("end"); op == "bid" && !end.IsZero() && d.Now().After(end) {
			d.MustFail("the auction has ended")
		}
		return []byte(op)
	}}
	statetest.Check(t, naive, bids)

	bids.LateOperations = true
	report := failure(t, func(t testing.TB) { statetest.Check(t, naive, bids) })

	require.Regexp(t, `(?s)^Apply succeeds although the auction has ended.*a faulty member delays the members' readings`, report)
}
