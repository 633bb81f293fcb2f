package statetest_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// These tests of package adversary are here because that package's own tests must not need Pebble.

var verbs = adversary.Workload(func(src adversary.Source) []byte { return fmt.Append(nil, src.Draw("name", 5)) })

// timers sets a deadline of a month for each new name.
func timers(expire func(*state.Tx, string) error) state.Config {
	return state.Config{Expire: expire, Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		if string(tx.InitialData()) != "open" {
			return nil, errors.New("closed")
		}
		if _, set := tx.Deadline(string(op.Data)); !set {
			tx.SetDeadlineAfter(string(op.Data), 30*24*time.Hour)
		}
		return nil, nil
	}}
}

// deleting returns a function for Expire that deletes keys.
func deleting(keys ...string) func(*state.Tx, string) error {
	return func(tx *state.Tx, _ string) error {
		for _, key := range keys {
			tx.Delete(key)
		}
		return nil
	}
}

func inMemory(rules state.Config) func() pbft.Application {
	return func() pbft.Application {
		store, _ := rules.Open(statedb.InMemory) // the rules are valid
		return store
	}
}

func TestDeadlinesFireInSimulatedClusters(t *testing.T) {
	longtest.Slow(t)
	var fired, admitted atomic.Int64
	counting := timers(func(*state.Tx, string) error {
		fired.Add(1)
		return nil
	})
	counting.AdmitClient = func(_ message.PublicKey, op []byte) error {
		admitted.Add(1)
		_, err := strconv.Atoi(string(op)) // a clock reading would fail
		return err
	}

	found := adversary.Search(adversary.ForApp(inMemory(counting)), verbs, adversary.InitialData("open"), adversary.Worlds(6))

	require.Nil(t, found)
	require.Positive(t, fired.Load())
	require.Positive(t, admitted.Load())
}

func TestAdmitClientOfTheRulesIsChecked(t *testing.T) {
	x := solo.Tester{Open: func(string) (pbft.Application, error) {
		admitted := 0
		rules := storing(func() any { return admitted })
		rules.AdmitClient = func(message.PublicKey, []byte) error {
			admitted++
			return nil
		}
		return rules.Open(statedb.InMemory)
	}}

	fault := x.Find(twoOperations, 0)

	require.NotNil(t, fault)
	require.Regexp(t, "^AdmitClient changes the state", fault.What)
	require.Regexp(t, `AdmitClient +\S*adversary_test.go:\d+`, fault.Text)
	tested, _ := x.Summary()
	require.Contains(t, tested[0], "ClientAdmitter")
}

func storing(value func() any) state.Config {
	return state.Config{Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
		tx.Set("stamp", fmt.Append(nil, value()))
		return nil, nil
	}}
}

func writing(value string) func() pbft.Application {
	return inMemory(timers(func(tx *state.Tx, _ string) error {
		tx.Set("outcome", []byte(value))
		return nil
	}))
}

func TestReportsOfTheAdversary(t *testing.T) {
	longtest.Slow(t)
	seconds := storing(func() any { return time.Now().Unix() })
	for name, c := range map[string]struct {
		run  func(*testing.T)
		want string
	}{
		"seconds": {
			func(t *testing.T) { adversary.Check(t, adversary.ForDir(seconds.Open), verbs) },
			`Apply depends on the clock.*Apply +\S*adversary_test.go:\d+.*key "stamp".*SetDeadlineAfter`,
		},
		"embedded": {
			func(t *testing.T) {
				longtest.Only(t)
				adversary.Check(t, verbs, adversary.ShrinkFor(time.Second), adversary.ForDir(func(dir string) (pbft.Application, error) {
					store, err := seconds.Open(dir)
					return struct{ *state.Store }{store}, err
				}))
			},
			`Execute depends on the clock.*key "stamp"|SKIP`,
		},
		"locale": {
			func(t *testing.T) {
				adversary.Check(t, adversary.ForDir(storing(func() any { return os.Getenv("LANG") }).Open), verbs)
			},
			`Apply depends on an environment variable`,
		},
		"upgrade": {
			func(t *testing.T) {
				adversary.Upgrade(t, writing("a"), writing("b"), verbs, adversary.InitialData("open"))
			},
			`different digest.*Expire +\S*adversary_test.go.*key "outcome" +old: "a"`,
		},
		"charges": {
			func(t *testing.T) {
				adversary.Upgrade(t, inMemory(timers(deleting("absent"))), inMemory(timers(deleting())), verbs, adversary.InitialData("open"))
			},
			`a different charge.*a call writes 392 bytes.*a call writes 258 bytes.*new\s+version`,
		},
		"migration": {
			func(t *testing.T) {
				next := timers(nil)
				next.NewestVersion = 1
				next.Migrate = func(tx *state.Tx) error { return []error{nil, errors.New("too old")}[tx.Version()] }
				adversary.Upgrade(t, inMemory(timers(nil)), inMemory(next), verbs)
			},
			`migration to version 1 fails: too old.*FAIL`,
		},
		"dropped edition": {
			func(t *testing.T) { adversary.Upgrade(t, inMemory(adopting), inMemory(withoutCalls), verbs) },
			`a different digest.*feature level 3.*FAIL`,
		},
		"dropped fresh time": {
			func(t *testing.T) { adversary.Upgrade(t, inMemory(freshening), inMemory(withoutCalls), verbs) },
			`a different digest.*feature level 4.*FAIL`,
		},
		"change behind the time": {
			func(t *testing.T) {
				adversary.Upgrade(t, inMemory(stamping(func(*state.Tx) {})), inMemory(stamping(func(tx *state.Tx) { tx.Set("new", nil) })), verbs)
			},
			`a different digest.*postponed.*read their clocks.*key "new".*FAIL`,
		},
		"reset": {
			func(t *testing.T) { adversary.Check(t, adversary.ForApp(inMemory(founding(1, false))), verbs) },
			`would not offer version 1.*"founder".*FAIL`,
		},
		"edition 0": {
			func(t *testing.T) {
				adversary.Check(t, adversary.ForApp(inMemory(withoutCalls)), verbs, adversary.Worlds(1), adversary.Level3())
			},
			`warning: the rules have edition 0.*PASS`,
		},
		"refusals": {
			func(t *testing.T) { adversary.Check(t, adversary.ForApp(writing("a")), verbs, adversary.Worlds(1)) },
			`100.0%.*"closed".*NO WORK WAS DONE.*PASS`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv("STATETEST_INNER") != "" {
				c.run(t)
				return
			}
			inner := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
			inner.Env = append(os.Environ(), "STATETEST_INNER=1")

			output, _ := inner.CombinedOutput() // most of them fail on purpose

			require.Regexp(t, "(?s)"+c.want, string(output))
		})
	}
}
