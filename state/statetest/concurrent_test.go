package statetest_test

import (
	"bytes"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

// keyed returns rules whose Apply and Query get their keys from these functions.
func keyed(inApply, inQuery func([]byte) string) state.Config {
	return state.Config{
		Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			add(tx, inApply(op.Data), 1)
			return nil, nil
		},
		Query:             func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get(inQuery(q.Data)), nil },
		ConcurrentQueries: true,
	}
}

func ownKey(data []byte) string { return "key/" + string(data) }

func detectsRaces() bool {
	info, _ := debug.ReadBuildInfo()
	return slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func TestOnlyConcurrentQueriesRunOnViews(t *testing.T) {
	const gap = "not tested: whether Query shares a variable"
	for _, concurrent := range []bool{false, true} {
		var onViews atomic.Int64
		rules := keyed(ownKey, func(data []byte) string {
			if bytes.Contains(debug.Stack(), []byte("snapshotView")) {
				onViews.Add(1)
			}
			return ownKey(data)
		})
		rules.ConcurrentQueries = concurrent

		logged := passing(t, func(t testing.TB) { statetest.Check(t, rules, among("a", "b")) })

		require.Equal(t, concurrent, onViews.Load() > 0)
		require.Equal(t, concurrent && !detectsRaces(), strings.Contains(logged, gap))
	}
}

func TestRulesGetTheClientOfAQuery(t *testing.T) {
	rules := keyed(ownKey, ownKey)
	rules.Query = func(_ *state.View, q pbft.Query) ([]byte, error) { return q.Client[:], nil }
	s := statetest.Open(t, rules)

	for _, client := range []message.PublicKey{{}, {1}, statetest.Key("zero key").Public()} {
		answer, err := s.QueryAs(client, nil)
		require.NoError(t, err)
		require.Equal(t, string(client[:]), answer)
	}
}

// A race fails its process, so the rules are checked in a child.
func TestRaceDetectorFindsSharedVariables(t *testing.T) {
	if !detectsRaces() {
		t.Skip("it needs go test -race")
	}
	const variable = "TWOTHIRDS_SHARED_BY"
	var buffer [8]byte
	writes := func(data []byte) string { return string(buffer[:copy(buffer[:], data)]) }
	reads := func(data []byte) string { return ownKey(data) + string(bytes.Clone(buffer[:1]))[:0] }
	cases := map[string]state.Config{"queries": keyed(ownKey, writes), "query and operation": keyed(writes, reads)}
	if name := os.Getenv(variable); name != "" {
		statetest.Check(t, cases[name], among("a", "b"))
		return
	}

	for name := range cases {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), variable+"="+name)
		out, err := child.CombinedOutput()

		require.Error(t, err, name)
		require.Regexp(t, `(?s)DATA RACE.*concurrent_test.go`, string(out), name)
	}
}
