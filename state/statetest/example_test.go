package statetest_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

var oldRules, rules = release(0, ""), release(1, "")

func sign(_ string, payload []byte) []byte { return mac(payload) }

func signed(payload string) []byte { return fmt.Appendf(nil, "%s %x", payload, mac([]byte(payload))) }

func TestHoldExpires(t *testing.T) {
	s := statetest.Open(t, rules)
	_, err := s.Apply(signed("alice 0 deposit 50"))
	require.NoError(t, err)
	s.Idle(time.Hour)
	id, err := s.Apply(signed("alice 1 hold 20"))
	require.NoError(t, err)

	s.Advance(9 * time.Minute)
	require.Empty(t, s.Events())
	s.NextVersion()
	s.Advance(time.Minute)

	require.Equal(t, []string{"hold/" + id + " expired"}, s.Events())
	balance, _ := s.Query([]byte("alice"))
	require.Equal(t, "50", balance)
}

func workload(d *statetest.Draw, v *state.View) []byte {
	user := d.OneOf("alice", "bob")
	action := fmt.Sprint(d.OneOf("deposit ", "hold ", "hold "), 1+d.Int(50))
	if d.Int(4) == 0 {
		id, hold := d.Pick("hold/")
		action = "release " + id
		if !bytes.HasPrefix(hold, []byte(user+" ")) {
			d.MustFail(user + " does not own the hold")
		}
	}
	nonce := number(v.Get("nonce/" + user))
	payload := d.Damage(fmt.Appendf(nil, "%s %d %s", user, nonce, action))
	signature := d.Signature(sign(user, payload))
	return fmt.Appendf(nil, "%s %x", payload, signature)
}

// conserved subtracts, because a sum could overflow in the same way as the rules.
func conserved(v *state.View) error {
	left := number(v.Get("total"))
	for _, prefix := range []string{"old/", "new/", "hold/"} {
		for key, value := range v.Prefix(prefix) {
			amount := number(value[bytes.IndexByte(value, ' ')+1:])
			if amount > left {
				return fmt.Errorf("%s has money that nobody has deposited", key)
			}
			left -= amount
		}
	}
	if left > 0 {
		return fmt.Errorf("%d units are lost", left)
	}
	return nil
}

var test = statetest.Test{
	Workload:  workload,
	Queries:   func(d *statetest.Draw, _ *state.View) []byte { return []byte(d.OneOf("alice", "bob")) },
	Invariant: conserved,
}

func TestRules(t *testing.T)   { statetest.Check(t, rules, test) }
func TestUpgrade(t *testing.T) { statetest.Upgrade(t, oldRules, rules, test) }

// This is the body of a test function for locks that expire after a minute.
func Example() {
	t := new(testing.T) // stands for the function's argument

	locks := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			key := "lock/" + string(op.Data)
			if tx.Get(key) != nil {
				return nil, errors.New("locked")
			}
			tx.Set(key, op.Client[:])
			tx.SetDeadlineAfter(key, time.Minute)
			return nil, nil
		},
		Expire: func(tx *state.Tx, key string) error {
			tx.Delete(key)
			return nil
		},
	}

	s := statetest.Open(t, locks)
	for range 2 {
		if _, err := s.Apply([]byte("printer")); err != nil {
			t.Fatal(err)
		}
		s.Advance(time.Minute)
	}

	statetest.Check(t, locks, statetest.Test{
		Workload: func(d *statetest.Draw, _ *state.View) []byte { return []byte(d.OneOf("printer", "scanner")) },
		Invariant: func(v *state.View) error {
			for key := range v.Prefix("lock/") {
				if _, ok := v.Deadline(key); !ok {
					return fmt.Errorf("%s never expires", key)
				}
			}
			return nil
		},
	})
}
