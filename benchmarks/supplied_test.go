package benchmarks_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

func TestSuppliedOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		left := 10
		next := func(context.Context) ([]byte, error) {
			left--
			if left < 0 {
				return nil, io.EOF
			}
			time.Sleep(50 * time.Millisecond)
			return []byte("add"), nil
		}
		f := &fake{misplace: func(uint64) uint64 { return 0 }}
		r, err := benchmarks.Run(t.Context(), f, benchmarks.Load{Clients: 1, Outstanding: 1, Payload: 256, For: time.Minute, Operation: next})
		require.ErrorIs(t, err, io.EOF)
		require.True(t, r.Interrupted)
		require.EqualValues(t, 10, r.Acknowledged)
		require.Equal(t, 3, r.OpBytes)
		require.Empty(t, r.Unsafe, "the results of another application are not positions")
		require.Less(t, r.Latency.Max, 2*time.Millisecond, "the function's virtual time is not the system's")
	})
}

// opaque is a multi-process system that counts nothing.
type opaque struct{ benchmarks.System }

func (opaque) Class() string     { return "A" }
func (opaque) Unchecked() string { return "the states" }

func TestUnknownIsNotZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := benchmarks.Run(t.Context(), opaque{&fake{}}, benchmarks.Load{Clients: 1, Outstanding: 1, For: time.Second})
		require.NoError(t, err)
		require.Subset(t, r.Unknown, []string{"cpu_ns", "syncs", "mallocs", "live_bytes", "views"})

		var text, bench strings.Builder
		r.Text(&text)
		benchmarks.Repeats(&text, []*benchmarks.Result{r, r})
		r.GoBench(&bench)
		for _, want := range []string{"unknown us/request", "unknown B between", "unknown syncs", "unknown MB", "CPU per request +unknown", "not checked: the states"} {
			require.Regexp(t, want, text.String())
		}
		require.NotContains(t, text.String(), "safe")
		require.Equal(t, 1, strings.Count(bench.String(), "/op"), "only the elapsed time is known")
	})
}
