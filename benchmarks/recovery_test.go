package benchmarks

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// timeline returns an interval for each character: 'o' has a p99 of 5 ms, 'S' has one of 3 s, and '.' has no operation.
func timeline(text string) []Interval {
	w := make([]Interval, len(text))
	for i, c := range text {
		w[i].From = time.Duration(i) * intervalLength
		w[i].To = w[i].From + intervalLength
		switch c {
		case 'o':
			w[i].Done, w[i].P99 = 1, 5*time.Millisecond
		case 'S':
			w[i].Done, w[i].P99 = 1, 3*time.Second
		}
	}
	return w
}

// viewless is a system of which evaluate asks only the view.
type viewless struct{ Faulty }

func (viewless) View() uint64 { return 0 }

func evaluateTimeline(before, after string) *FaultFigures {
	begin := time.Duration(len(before)) * intervalLength
	x := injector{system: viewless{}, figures: FaultFigures{Begin: begin, End: begin}}
	return x.evaluate(timeline(before+after), 0)
}

func TestRecoveryTellsStallsFromPauses(t *testing.T) {
	repeat := strings.Repeat
	steady, blocks, rare := repeat("o", 30), repeat("....o", 6), repeat(repeat(".", 19)+"o", 3)
	stall := "o" + repeat(".", 28) + "S" // one operation completes just after the fault has begun
	for _, c := range []struct {
		name, before, after string
		want                time.Duration
	}{
		{"steady", steady, stall + steady, 3 * time.Second},
		{"steady with an earlier stall", steady + repeat(".", 30) + steady, stall + steady, 3 * time.Second},
		{"blocks", blocks, stall + blocks, 3400 * time.Millisecond},
		{"blocks without a stall", blocks, "o" + blocks, 0},
		{"blocks that slip by an interval", blocks, repeat("o.....", 6), 0},
		{"blocks that stay slow", blocks, repeat("S....", 6), -1},
		{"blocks that never resume", blocks, "o" + repeat(".", 30), -1},
		{"pauses of more than a second", rare, stall + rare + rare, 4900 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := evaluateTimeline(c.before, c.after)

			require.Equal(t, 5*time.Millisecond, f.P99Before)
			require.Equal(t, c.want, f.Recovery)
		})
	}
}

func TestNoRecoveryWithoutEarlierOperations(t *testing.T) {
	f := evaluateTimeline(strings.Repeat(".", 30), strings.Repeat("o", 30))

	require.Zero(t, f.P99Before)
	require.Negative(t, f.Recovery)
	require.Contains(t, describeRecovery(f), "no operation completed before the fault")
}
