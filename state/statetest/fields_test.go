package statetest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

type plainOrder struct {
	Verb  string
	Items []struct{ Name string }
}

type notedOrder struct {
	Verb  string
	Items []struct{ Name, Note string }
}

// ordering returns rules that decode into a T. They have one error for all refusals, including those of unknown verbs.
func ordering[T any](newest uint32, format string) state.Config {
	decode := func(data []byte) ([]byte, error) {
		if json.Unmarshal(data, new(T)) != nil || !bytes.Contains(data, []byte(`"buy"`)) {
			return nil, errors.New("malformed")
		}
		return nil, nil
	}
	rules := state.Config{NewestVersion: newest, Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.Set("ordered", nil)
		payload, signature, _ := bytes.Cut(op.Data, []byte(" "))
		switch {
		case format == "query":
			return nil, nil
		case format == "own" && string(signature) != fmt.Sprintf("%x", mac(payload)):
			return nil, errors.New("forged")
		}
		return decode(payload)
	}}
	switch format {
	case "query":
		rules.Query = func(_ *state.View, q pbft.Query) ([]byte, error) { return decode(q.Data) }
	case "envelope":
		rules.Migrate = func(tx *state.Tx) error {
			tx.RequireSignatures("shop")
			return nil
		}
	}
	return rules
}

// The new field is nested, and only a new verb has it, which the workload draws only in the new version.
func TestUpgradeFindsANewField(t *testing.T) {
	longtest.Slow(t)
	for _, format := range []string{"plain", "envelope", "own", "query"} {
		test := statetest.Test{Runs: 1, Steps: 40, Workload: func(d *statetest.Draw, v *state.View) []byte {
			payload := []byte(`{"verb":"buy","items":[{"name":"a"}]}`)
			if v.Version() == 1 && d.Int(2) == 0 {
				payload = []byte(`{"verb":"annotate","items":[{"name":"a"},{"note":"b"}]}`)
			}
			switch format {
			case "envelope":
				return d.Sign("alice", payload)
			case "own":
				payload = d.Damage(payload)
				return fmt.Appendf(nil, "%s %x", payload, mac(payload))
			}
			return payload
		}}
		old := ordering[plainOrder](0, format)

		report := failure(t, func(t testing.TB) { statetest.Upgrade(t, old, ordering[notedOrder](1, format), test) })

		require.Regexp(t, `(?s)^the new release changes \w+ in version 0.* [12]\. [^\n]*"note":true.*tx.Decode.*since:"N"`, report, format)
		statetest.Upgrade(t, old, ordering[plainOrder](1, format), test)
	}
}

// renewing returns rules that pass the date of the verb "renew" to a function.
func renewing(use func(*state.Tx, *time.Time)) state.Config {
	return state.Config{
		Expire: func(*state.Tx, string) error { panic("expired") },
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			var c struct {
				Verb string
				Due  *time.Time
			}
			err := json.Unmarshal(op.Data, &c)
			if err == nil && c.Verb == "renew" {
				use(tx, c.Due)
			}
			tx.Set("verb", []byte(c.Verb))
			return nil, err
		},
	}
}

func TestCheckTriesOddValues(t *testing.T) {
	issue := `{"verb":"issue","due":"2031-01-01T00:00:00Z"}`
	test := among(issue, issue, issue, `{"verb":"renew","due":"2031-01-01T00:00:00Z"}`)
	for want, use := range map[string]func(*state.Tx, *time.Time){
		`^Apply panics.*\{"verb":"renew"\}`: func(_ *state.Tx, due *time.Time) { _ = due.String() },
		`^Expire panics.*"due":"0001-`: func(tx *state.Tx, due *time.Time) {
			if due != nil && due.IsZero() {
				tx.SetDeadlineAfter("later", time.Hour)
			}
		},
	} {
		require.Regexp(t, "(?s)"+want, failure(t, func(t testing.TB) { statetest.Check(t, renewing(use), test) }))
	}
}

// In edition 0, a panic has no result, so its fix needs no version.
func TestOddValueMayStopTheOldRelease(t *testing.T) {
	old := renewing(func(_ *state.Tx, due *time.Time) { _ = due.String() })
	fixed := renewing(func(*state.Tx, *time.Time) {})

	test := among(`{"verb":"renew","due":"2031-01-01T00:00:00Z"}`)
	test.Level3 = true

	statetest.Upgrade(t, old, fixed, test)
}
