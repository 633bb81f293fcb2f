package statetest_test

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// recorder takes the failure of a test.
type recorder struct {
	*testing.T
	report string
	logged string
}

func (r *recorder) Log(args ...any) { r.logged += fmt.Sprintln(args...) }

func (r *recorder) Logf(format string, args ...any) { r.Log(fmt.Sprintf(format, args...)) }

func (r *recorder) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }

func (r *recorder) Fatal(args ...any) {
	r.report = fmt.Sprint(args...)
	runtime.Goexit()
}

// Unwrap gives the check a test for its simulated clock.
func (r *recorder) Unwrap() *testing.T { return r.T }

// failure returns the text with which f fails, or "".
func failure(t *testing.T, f func(testing.TB)) string {
	r := &recorder{T: t}
	var done sync.WaitGroup
	done.Go(func() { f(r) })
	done.Wait()
	t.Log(r.report)
	return r.report
}

// passing returns what f logs, which must not fail.
func passing(t *testing.T, f func(testing.TB)) (logged string) {
	require.Empty(t, failure(t, func(t testing.TB) {
		f(t)
		logged = t.(*recorder).logged
	}))
	return logged
}

var operationLine = regexp.MustCompile(`(?m)^ *\d+\. "`)

func TestMistakesAreFound(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		mistake    string
		operations int // at most, in the report
		want       string
	}{
		{"signature", 3, `^Apply .* (wrong signature|altered after)`},
		{"early Keep", 2, `nonce/.*Tx.Keep\s+only\s+after`},
		{"nonce", 2, `^Apply executes a signed operation twice.*service_test.go:\d+`},
		{"no Keep", 4, `^Apply refuses a signed operation, and later.*Tx.Keep`},
		{"owner", 3, `^Apply succeeds although \w+ does not own`},
		{"overflow", 2, `^Invariant fails after Apply.*deposit \d{19}`},
		{"panic", 1, `^Apply panics.*panic +\S*service_test.go:\d+ +\S+deposit`},
		{"block as id", 3, `^Invariant fails after Apply.*in the same block`},
		{"Now().Add", 2, `^Apply computes the deadline .*SetDeadlineAfter`},
		{"no cancel", 3, `^Expire fails for the deadline "hold/1".*CancelDeadline`},
		{"no cancel, ignored", 3, `^Apply deletes the key "hold/1" but does not cancel`},
		{"endless", 2, `^deadlines do not end`},
		{"future", 1, `^Apply depends on the host's clock: the key "late"`},
		{"past", 1, `^Apply depends on the host's clock: the key "early"`},
		{"certificate", 1, `(?s)^Apply depends on the host's clock: the key "valid".*in the year 2000: .*today: .*CurrentTime`},
		{"zone", 1, `^Apply depends on the host's time zone.*1969-12-31`},
		{"environment", 1, `^Apply depends on an environment variable: the key "fee"`},
		{"processors", 1, `^Apply depends on the scheduling`},
		{"random", 1, `^Apply is not deterministic: the result`},
		{"map order", 3, `^Query is not deterministic`},
		{"all keys", 0, `^Query has no bound.*keys like "hold/`},
		{"all events", 0, `^Query has no bound.*20000 events`},
		{"cache", 2, `^Apply .*package\s+variable`},
		{"migration fails", 2, `^Migrate fails for version 1: unknown key`},
		{"migration adds to Now", 0, `^Migrate computes the deadline`},
		{"goroutines", 80, `key "order".*goroutines`},
		{"migration copies", 1, `^Invariant fails after Migrate`},
		{"step grows", 0, `^Expire fails for version 1 on a large state: deadline "migration"`},
		{"migration grows", 0, `^Migrate fails for version 1 on a large state`},
	} {
		t.Run(c.mistake, func(t *testing.T) {
			if c.operations != 1 { // longer reductions
				longtest.Only(t)
			}
			short := test
			short.Runs = 12
			short.Level3 = c.mistake == "Now().Add" // in edition 3, an operation sees a fresh time

			report := failure(t, func(t testing.TB) { statetest.Check(t, release(1, c.mistake), short) })

			require.Regexp(t, "(?s)"+c.want, report)
			require.LessOrEqual(t, len(operationLine.FindAllString(report, -1)), c.operations)
		})
	}
}

func TestChangedRulesAreFound(t *testing.T) {
	for mistake, want := range map[string]string{
		"no event":  `(?s)^the new release changes Expire in version 0.*hold/1 expired`,
		"uses time": `(?s)^the new release changes Apply in version 0.*postponed until the members have read their clocks`,
	} {
		report := failure(t, func(t testing.TB) { statetest.Upgrade(t, oldRules, release(1, mistake), test) })

		require.Regexp(t, want, report)
	}
}

// Writes that leave no trace in the state still decide what a block executes (spec X14, X16).
func TestChangedChargesAreFound(t *testing.T) {
	withWrite := func(function string) state.Config {
		write := func(tx *state.Tx, in string) {
			if in == function {
				tx.Delete("absent")
			}
		}
		return state.Config{
			Migrate: func(tx *state.Tx) error { write(tx, "Migrate"); return nil },
			Expire:  func(tx *state.Tx, _ string) error { write(tx, "Expire"); return nil },
			Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
				tx.SetDeadlineAfter("a", time.Second)
				if string(op.Data) == "refused" {
					write(tx, "Apply")
					return nil, errors.New("refused")
				}
				return nil, nil
			},
		}
	}
	either := statetest.Test{Runs: 1, Workload: func(d *statetest.Draw, _ *state.View) []byte { return []byte(d.OneOf("set", "refused")) }}
	for _, function := range []string{"Apply", "Expire", "Migrate"} {
		report := failure(t, func(t testing.TB) { statetest.Upgrade(t, withWrite(function), withWrite(""), either) })

		require.Regexp(t, `(?s)^the new release changes `+function+` in version 0.*the charge differs.*new\s+version`, report)
	}
}

func TestReleaseThatDropsAVersion(t *testing.T) {
	longtest.Slow(t)
	next := release(2, "no event")
	next.OldestVersion = 1

	require.Contains(t, failure(t, func(t testing.TB) { statetest.Upgrade(t, rules, next, test) }), "changes Expire in version 1")
	require.Contains(t, failure(t, func(t testing.TB) { statetest.Upgrade(t, oldRules, next, test) }), "must also support version 0")
}

func TestChecksCanBeWaived(t *testing.T) {
	longtest.Slow(t)
	lenient := test
	lenient.Runs, lenient.RefusalsNotFinal, lenient.LazyDeadlines, lenient.SmallState = 4, true, true, true
	for _, mistake := range []string{"no Keep", "no cancel, ignored", "migration grows"} {
		statetest.Check(t, release(1, mistake), lenient)
	}
}

func TestNoPassWithoutWork(t *testing.T) {
	for want, err := range map[string]error{`(?s)no operation succeeded.*100.0%.*"closed"`: errors.New("closed"), "never changed": nil} {
		idle := state.Config{Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) { return []byte(tx.Now().String()), err }}
		one := statetest.Test{Runs: 1, Workload: func(*statetest.Draw, *state.View) []byte { return []byte("x") }}

		require.Regexp(t, want, failure(t, func(t testing.TB) { statetest.Check(t, idle, one) }))
	}
}

func TestTransitionAndExpect(t *testing.T) {
	longtest.Slow(t)
	strict := test
	strict.Transition = func(function string, before, after *state.View) error {
		if function == "Migrate" && !bytes.Equal(before.Get("old/bob"), after.Get("old/bob")) {
			return errors.New("moved")
		}
		return nil
	}
	hopeful := test
	hopeful.Workload = func(d *statetest.Draw, v *state.View) []byte {
		d.Expect(func(_ *state.View, _ string, err error) error { return err })
		return workload(d, v)
	}

	require.Contains(t, failure(t, func(t testing.TB) { statetest.Check(t, rules, strict) }), "Transition fails after Migrate: moved")
	require.Contains(t, failure(t, func(t testing.TB) { statetest.Check(t, rules, hopeful) }), "Expect fails after Apply")
}

func TestParallelTestKeepsItsZone(t *testing.T) {
	t.Parallel()
	statetest.Check(t, release(1, "zone"), statetest.Test{Workload: workload, Runs: 2, SmallState: true})
}

func TestInitialDataAndClients(t *testing.T) {
	echo := state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) { return append(tx.InitialData(), op.Client[:]...), nil },
		Migrate: func(tx *state.Tx) error {
			if len(tx.InitialData()) == 0 {
				return errors.New("no administrator")
			}
			return nil
		},
	}
	bob := statetest.Key("bob").Public()

	got, err := statetest.Open(t, echo, "admin").ApplyAs(bob, nil)

	require.NoError(t, err)
	require.Equal(t, "admin"+string(bob[:]), got)
	require.Contains(t, failure(t, func(t testing.TB) { statetest.Open(t, echo) }), "no administrator")
	require.Contains(t, failure(t, func(t testing.TB) { statetest.Check(t, echo, test) }), "Migrate fails for version 0")
}

// Only a future nonce excuses a refusal that is not final, even if the workload expects each refusal.
func TestExpectedRefusalsMustBeFinal(t *testing.T) {
	longtest.Slow(t)
	careful := statetest.Test{Runs: 4, Workload: func(d *statetest.Draw, v *state.View) []byte {
		user, ahead := d.OneOf("alice", "bob"), d.Int(2)
		if ahead > 0 {
			d.MustFail("it comes too early")
		}
		action := d.OneOf("deposit 1", "hold 1", "hold 1")
		if action == "hold 1" && number(v.Get(balanceKey(v, user))) == 0 {
			d.MustFail("there is no money")
		}
		payload := fmt.Appendf(nil, "%s %d %s", user, number(v.Get("nonce/"+user))+uint64(ahead), action)
		return fmt.Appendf(nil, "%s %x", payload, d.Signature(mac(payload)))
	}}

	statetest.Check(t, oldRules, careful)
	require.Contains(t, failure(t, func(t testing.TB) { statetest.Check(t, release(0, "no Keep"), careful) }), "later executes the same bytes")
}

func TestUpgradeMustKeepQuery(t *testing.T) {
	next := release(1, "")
	next.Query = nil

	report := failure(t, func(t testing.TB) { statetest.Upgrade(t, release(0, ""), next, test) })

	require.Contains(t, report, "has no Config.Query")
}
