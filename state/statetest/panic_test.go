package statetest_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func adopt(tx *state.Tx) error {
	tx.AdoptEdition(1)
	return nil
}

// among returns a short test whose operations and queries are the given ones.
func among(inputs ...string) statetest.Test {
	return statetest.Test{Runs: 1, Steps: 20, SmallState: true, Workload: func(d *statetest.Draw, _ *state.View) []byte { return []byte(d.OneOf(inputs...)) }}
}

// dividing returns rules that panic on the operation "0", unless they have a fix.
func dividing(fix string) state.Config {
	rules := state.Config{Migrate: adopt, Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		zero := string(op.Data) == "0"
		if zero && fix == "too early" {
			return nil, state.ErrPanic
		}
		tx.Set("last", op.Data)
		switch {
		case !zero:
			return nil, nil
		case fix == "":
			panic("division by zero")
		case fix == "right" && tx.Version() == 0:
			return nil, state.ErrPanic
		}
		return nil, errors.New("zero")
	}}
	if fix != "" {
		rules.NewestVersion = 1
	}
	return rules
}

func TestPanicFailsTheKit(t *testing.T) {
	s := statetest.Open(t, dividing(""))
	require.PanicsWithValue(t, "division by zero", func() { _, _ = s.Apply([]byte("0")) })

	report := failure(t, func(t testing.TB) { statetest.Check(t, dividing(""), among("0", "1")) })
	require.Regexp(t, `(?s)^Apply panics: division by zero.*panic +\S*panic_test.go:\d+`, report)
}

func TestPanicFailsTheAdversary(t *testing.T) {
	open := inMemory(dividing(""))
	hidden := func() pbft.Application { return struct{ pbft.Application }{open()} }
	for _, app := range []func() pbft.Application{open, hidden} {
		x := solo.Tester{Open: func(string) (pbft.Application, error) { return app(), nil }}
		fault := x.Find([][]solo.Op{{{Data: []byte("0")}}}, 0)
		require.NotNil(t, fault)
		require.Regexp(t, `(?s)division by zero.*panic_test.go`, fault.What+fault.Text)

		found := adversary.Search(adversary.ForApp(app), verbs, adversary.Worlds(1))
		require.NotNil(t, found)
		require.Contains(t, found.Failure.What, "division by zero")
	}
}

func TestFixOfAPanicNeedsAVersion(t *testing.T) {
	for fix, want := range map[string]string{
		"right":      `^$`,
		"":           `^Apply panics.*state.ErrPanic`,
		"no version": `^the new release changes Apply in version 0.*the result differs.*old release panics`,
		"too early":  `^the new release changes Apply in version 0.*the charge differs.*old release panics`,
	} {
		test := among("0", "1")
		test.Runs = 2

		report := failure(t, func(t testing.TB) { statetest.Upgrade(t, dividing(""), dividing(fix), test) })

		require.Regexp(t, "(?s)"+want, report, fix)
	}
}

func TestAdversaryAcceptsTheFixOfAPanic(t *testing.T) {
	longtest.Only(t)
	adversary.Upgrade(t, inMemory(dividing("")), inMemory(dividing("right")), verbs, adversary.Worlds(2))
}
