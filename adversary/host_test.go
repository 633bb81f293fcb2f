package adversary_test

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// stamping stores the second of the clock that C code reads, which a simulated clock does not move.
type stamping struct{ sum }

func (a *stamping) Execute(b *pbft.Block) [][]byte {
	var now syscall.Timeval
	if err := syscall.Gettimeofday(&now); err != nil {
		b.Abort(err)
	}
	if len(b.Ops) > 0 {
		a.total = uint64(now.Sec)
	}
	return make([][]byte, len(b.Ops))
}

func TestClockOfCIsFound(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForApp(func() *stamping { return &stamping{} }), adversary.Worlds(1), adversary.ShrinkFor(0))
		return
	}
	longtest.Slow(t)
	t.Parallel()

	out := runInner(t, t.TempDir(), t.Name())

	require.Contains(t, out, "Execute depends on the clock: ")
	require.Contains(t, out, "a second later")
}

// slowHost lets a real second pass after the first replica has executed an operation.
type slowHost struct{ paused bool }

func (*slowHost) Name() string                 { return "slow host" }
func (*slowHost) AtEnd(*adversary.World) error { return nil }

func (h *slowHost) OnEvent(w *adversary.World, e adversary.Event) error {
	if e.Kind != adversary.Executed || h.paused {
		return nil
	}
	if ops, _ := w.Executed(e.Replica); len(ops) > 0 {
		h.paused = true
		<-time.After(time.Second)
	}
	return nil
}

func TestClockOfCIsNamedAfterAClusterHasFailed(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		slow := adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{&slowHost{}} })
		adversary.Run(t, adversary.Scenario{}, adversary.ForApp(func() *stamping { return &stamping{} }), slow, adversary.ShrinkFor(0))
		return
	}
	longtest.Slow(t)
	t.Parallel()

	out := runInner(t, t.TempDir(), t.Name())

	require.Regexp(t, "(?s)Execute depends on the clock: .*I2", out)
}

func TestSummaryAdmitsWhatOneHostCannotShow(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForApp(func() *sum { return &sum{} }), adversary.Worlds(1))
		t.FailNow() // prints the log
	}
	longtest.Slow(t)
	t.Parallel()

	out := runInner(t, t.TempDir(), t.Name())

	require.Regexp(t, "not tested: .*date on the clock that C code reads", out)
	require.Regexp(t, "not tested: differences between processes.*encoding/json/v2", out)
}

// worded is a durable application whose state differs in some processes, as the text of an error of json/v2 does.
type worded struct {
	*batched
	odd bool
}

func (a worded) Execute(b *pbft.Block) [][]byte {
	if a.odd {
		a.total++
	}
	results := a.batched.Execute(b)
	if err := a.store(); err != nil {
		b.Abort(err)
	}
	return results
}

func TestDifferenceBetweenProcessesIsNotBlamedOnAKill(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		odd := child.Running() && os.Mkdir("first child", 0o700) != nil
		adversary.Check(t, adversary.ForDir(func(dir string) (worded, error) {
			a, err := openBatched(dir, "")
			return worded{a, odd}, err
		}))
		return
	}
	longtest.Slow(t)
	t.Parallel()

	out := runInner(t, t.TempDir(), t.Name())

	require.Contains(t, out, "the application behaves differently in another process")
}
