package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/pbft"
)

func TestPositions(t *testing.T) {
	var a application
	ops := []pbft.Op{{Data: []byte("a")}, {Data: nil}, {Data: []byte("b")}}
	for block := range uint64(2) {
		for i, result := range a.Execute(&pbft.Block{Ops: ops}) {
			require.Equal(t, block*3+uint64(i)+1, position(ops[i].Data, result))
			require.Zero(t, position([]byte("another"), result), "the result of what somebody else asked")
		}
	}
	require.Zero(t, position(nil, nil))
}

func TestAgreed(t *testing.T) {
	good := func() map[int]report {
		return map[int]report{0: {Seq: 5, Ops: 10, State: "a"}, 1: {Seq: 5, Ops: 10, State: "a"}}
	}
	for _, c := range []struct {
		name  string
		spoil func(map[int]report)
		same  bool
		err   string
	}{
		{"as it should be", func(map[int]report) {}, true, ""},
		{"nobody", func(m map[int]report) { clear(m) }, false, ""},
		{"one is behind", func(m map[int]report) { m[1] = report{Seq: 4, Ops: 8, State: "b"} }, false, ""},
		{"another state", func(m map[int]report) { m[1] = report{Seq: 5, Ops: 10, State: "b"} }, false, "different states"},
		{"too much", func(m map[int]report) { m[1] = report{Seq: 6, Ops: 13, State: "b"} }, false, "13 operations, but only 12"},
		{"stopped", func(m map[int]report) { m[1] = report{Err: "disk"} }, false, "disk"},
	} {
		m := good()
		c.spoil(m)
		same, err := agreed(m, 10, 12)
		require.Equal(t, c.same, same, c.name)
		if c.err == "" {
			require.NoError(t, err, c.name)
		} else {
			require.ErrorContains(t, err, c.err, c.name)
		}
	}
	same, err := agreed(good(), 11, 12)
	require.NoError(t, err)
	require.False(t, same, "an acknowledged operation is missing")
}

func TestUnsettled(t *testing.T) {
	reports := map[int]report{0: {Seq: 5, Ops: 10}, 1: {Seq: 4, Ops: 8}}
	require.ErrorIs(t, unsettled(reports, 10), benchmarks.ErrBehind)
	require.NotErrorIs(t, unsettled(reports, 11), benchmarks.ErrBehind, "an acknowledged operation is missing")
	require.NotErrorIs(t, unsettled(nil, 10), benchmarks.ErrBehind, "no replica answers")
}

// stuck is a replica that always gives the same report.
type stuck struct {
	member

	at report
}

func (s stuck) report(context.Context) (report, error) { return s.at, nil }

func TestOnlyAMemberThatHasSpentItsRationMayStayBehind(t *testing.T) {
	ahead := slot{member: stuck{at: report{Seq: 5, Ops: 10}}}
	behind := slot{member: stuck{at: report{Seq: 4, Ops: 8}}}
	for faulty, want := range map[string]error{
		"replicas=1,pulls": nil,
		"replicas=2,pulls": benchmarks.ErrBehind,
		"replicas=1,mute":  benchmarks.ErrBehind,
		"":                 benchmarks.ErrBehind,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := Cluster{cfg: Config{Replicas: 4, Signed: true, Faulty: faulty}, slots: []slot{ahead, behind, ahead, ahead}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			require.ErrorIs(t, c.Check(ctx, 10, 10), want, faulty)
		})
	}
}

func TestAMemberThatMayStayBehindIsCheckedForViolations(t *testing.T) {
	correct := slot{member: stuck{at: report{Seq: 5, Ops: 10, State: "a"}}}
	for want, wrong := range map[string]report{
		"different states":           {Seq: 5, Ops: 10, State: "b"},
		"99 operations, but only 10": {Seq: 6, Ops: 99},
		"replica 1 stopped":          {Err: "panic"},
	} {
		c := Cluster{
			cfg:   Config{Replicas: 4, Signed: true, Faulty: "replicas=1,pulls"},
			slots: []slot{correct, {member: stuck{at: wrong}}, correct, correct},
		}

		require.ErrorContains(t, c.Check(t.Context(), 10, 10), want)
	}
}

func TestPlaces(t *testing.T) {
	got := places(map[int]report{0: {Seq: 9, Ops: 90}, 3: {Seq: 4, Ops: 40}, 1: {Seq: 9, Ops: 90}})
	require.Equal(t, "replicas [3] at block 4 with 40 operations, replicas [0 1] at block 9 with 90 operations", got)
}
