package solo_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/pbft"
)

// validity is the period of a certificate, which x509.Certificate.Verify compares with the host's clock by default.
type validity struct{ from, until time.Time }

func (v validity) verify() []byte {
	now := time.Now()
	return fmt.Append(nil, !now.Before(v.from) && now.Before(v.until))
}

func (validity) Digest() pbft.Digest { return pbft.Digest{} }

type verifiesOps struct{ validity }

func (v verifiesOps) Execute(b *pbft.Block) [][]byte {
	return each(b, func([]byte) string { return string(v.verify()) })
}

type verifiesQueries struct{ validity }

func (verifiesQueries) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }

func (v verifiesQueries) Query(pbft.Query) ([]byte, error) { return v.verify(), nil }

// verifiesForAdapter has the wordings of an adapter, which knows only the exported causes.
type verifiesForAdapter struct{ verifiesOps }

func (v verifiesForAdapter) Adapted() (program any, contract string) {
	return v.verifiesOps, "its manual"
}

func (verifiesForAdapter) Wording(cause solo.Cause) solo.Wording {
	if cause != solo.Chance && cause != solo.Time {
		return solo.Wording{}
	}
	return solo.Wording{Methods: []string{"Finalize"}, Summary: "$ is wrong", Advice: "Use the time of the request."}
}

func TestValidityByTheHostsClockIsFound(t *testing.T) {
	now := time.Now()
	certificate := validity{from: now, until: now.Add(time.Hour)}
	token := validity{until: now.Add(time.Hour)}
	blocks := [][]solo.Op{{{Data: []byte("pay")}}, {{Data: []byte("balance"), Query: true}}}
	for _, c := range []struct {
		name, method, text string
		app                pbft.Application
	}{
		{"certificate", "Execute", `in the year 2000: "false" today: "true" .*twothirds/agreed.*CurrentTime`, verifiesOps{certificate}},
		{"token", "Execute", `in the year 2000: "true" in the year 2201: "false" .*twothirds/agreed`, verifiesOps{token}},
		{"query", "Query", `in the year 2000: "false" today: "true" .*answer a query.*CurrentTime`, verifiesQueries{certificate}},
		{"adapter", "Finalize", `today: "true" .*Use the time of the request`, verifiesForAdapter{verifiesOps{certificate}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			begin := func() pbft.Application { return c.app }

			f := solo.Find(t, begin, blocks, time.Minute)

			require.NotNil(t, f)
			require.Contains(t, f.What, c.method+" depends on the host's clock")
			require.Contains(t, f.Text, "confirmed by a replay")
			require.Regexp(t, c.text, strings.Join(strings.Fields(f.Text), " "))
			require.Equal(t, f, solo.Find(t, begin, blocks, time.Minute), "the report is reproducible")
		})
	}
}

// sweeper renews a timer every minute until it is closed, as a cache may do to drop old entries.
type sweeper struct {
	timer  *time.Timer
	sweeps *atomic.Int64
}

func (s *sweeper) sweep() {
	if s.sweeps.Add(1) < 10*sweepsMost { // the test must end even if it fails
		s.timer.Reset(time.Minute)
	}
}

const sweepsMost = 200_000

func (*sweeper) Digest() pbft.Digest            { return pbft.Digest{} }
func (*sweeper) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }

func (s *sweeper) Close() error {
	s.timer.Stop()
	return nil
}

func newSweeper(sweeps *atomic.Int64) *sweeper {
	s := &sweeper{sweeps: sweeps}
	s.timer = time.AfterFunc(time.Hour, s.sweep)
	s.timer.Reset(time.Minute)
	return s
}

var onePayment = [][]solo.Op{{{Data: []byte("pay")}}}

// requireYearsUntested searches an application that is correct, but whose clock cannot advance by years.
func requireYearsUntested(t *testing.T, begin func() pbft.Application, blocks [][]solo.Op) {
	x := solo.Tester{Test: t, Open: func(string) (pbft.Application, error) { return begin(), nil }}
	require.Nil(t, x.Find(blocks, time.Minute))
	_, untested := x.Summary()
	require.Contains(t, strings.Join(untested, "\n"), "a jump of the clock by years")
}

// Such a timer would fire a hundred million times on the way to the year 2201.
func TestPeriodicTimerDoesNotHoldUpTheSearch(t *testing.T) {
	var sweeps atomic.Int64

	requireYearsUntested(t, func() pbft.Application { return newSweeper(&sweeps) }, onePayment)

	require.Less(t, sweeps.Load(), int64(sweepsMost))
}

// janitor starts a goroutine with a ticker at the first operation or query that needs its cache.
type janitor struct {
	stop   chan struct{}
	sweeps *atomic.Int64
}

func (j *janitor) handle(data []byte) string {
	if string(data) == "cache" && j.stop == nil {
		j.stop = make(chan struct{})
		go j.sweep()
	}
	return ""
}

func (j *janitor) sweep() {
	ticks := time.Tick(time.Hour)
	for j.sweeps.Add(1) <= sweepsMost { // the test must end even if it fails
		select {
		case <-ticks:
		case <-j.stop:
			return
		}
	}
}

func (*janitor) Digest() pbft.Digest                  { return pbft.Digest{} }
func (j *janitor) Execute(b *pbft.Block) [][]byte     { return each(b, j.handle) }
func (j *janitor) Query(q pbft.Query) ([]byte, error) { return []byte(j.handle(q.Data)), nil }

func (j *janitor) Close() error {
	if j.stop != nil {
		close(j.stop)
	}
	return nil
}

// The probe for background goroutines executes only the first blocks, and a ticker starts no goroutine when it fires.
func TestLateTickerDoesNotHoldUpTheSearch(t *testing.T) {
	for _, query := range []bool{false, true} {
		var sweeps atomic.Int64
		blocks := append(slices.Repeat(onePayment, 10), []solo.Op{{Data: []byte("cache"), Query: query}})

		requireYearsUntested(t, func() pbft.Application { return &janitor{sweeps: &sweeps} }, blocks)

		require.Less(t, sweeps.Load(), int64(sweepsMost))
	}
}

// described counts the readings of its state.
type described struct {
	*sweeper

	readings *int
}

func (d described) DescribeState() string {
	*d.readings++
	return ""
}

// The search cannot take an application's locks, so reading the fields would race with the timer.
func TestStateIsNotReadWithoutAFault(t *testing.T) {
	var readings int
	begin := func() pbft.Application { return described{newSweeper(new(atomic.Int64)), &readings} }

	require.Nil(t, solo.Find(t, begin, onePayment, time.Minute))

	require.Zero(t, readings)
}

// shortCache has a harmless cache that expires. Its results depend on the year only while faults says so, and a replay
// may therefore not show the fault.
type shortCache struct {
	executed time.Time
	faults   func() bool
}

func (*shortCache) Digest() pbft.Digest { return pbft.Digest{} }

func (c *shortCache) Execute(b *pbft.Block) [][]byte {
	c.executed = time.Now()
	return each(b, func([]byte) string { return fmt.Sprint(c.executed.Year() > 2100 && c.faults()) })
}

func (c *shortCache) DescribeState() string {
	return fmt.Sprint("cached: ", time.Since(c.executed) < time.Minute)
}

func TestReportShowsNoStateFromAfterTheJump(t *testing.T) {
	for _, faults := range []int{1, 2, 1000} {
		left := faults
		begin := func() pbft.Application { return &shortCache{faults: func() bool { left--; return left >= 0 }} }

		f := solo.Find(t, begin, onePayment, time.Minute)

		require.NotNil(t, f)
		require.NotContains(t, f.Text, "cached: false", "with %d faulty runs", faults)
	}
}

// verifiesWithTimer keeps its timer in a closure, whose variables a report does not read.
type verifiesWithTimer struct {
	verifiesOps

	stop func() error
}

func (v verifiesWithTimer) Close() error { return v.stop() }

func TestReportNamesNoYearThatWasNotReached(t *testing.T) {
	token := validity{until: time.Date(2000, time.January, 4, 0, 0, 0, 0, time.UTC)}
	begin := func() pbft.Application {
		return verifiesWithTimer{verifiesOps{token}, newSweeper(new(atomic.Int64)).Close}
	}

	f := solo.Find(t, begin, onePayment, time.Minute)

	require.NotNil(t, f)
	require.Contains(t, strings.Join(strings.Fields(f.Text), " "), `in the year 2000: "true" later: "false"`)
}

// burst stands in for a parallel test, which starts many goroutines while the clock advances.
type burst struct{ *time.Timer }

func newBurst() burst {
	return burst{time.AfterFunc(100*time.Hour, func() {
		for range 20_000 {
			go func() {}()
			runtime.Gosched()
		}
	})}
}

func (b burst) Close() error {
	b.Stop()
	return nil
}

func TestOtherGoroutinesDoNotStopTheClock(t *testing.T) {
	token := validity{until: time.Date(2100, time.January, 1, 0, 0, 0, 0, time.UTC)}
	begin := func() pbft.Application { return verifiesWithTimer{verifiesOps{token}, newBurst().Close} }

	f := solo.Find(t, begin, onePayment, 0)

	require.NotNil(t, f)
	require.Contains(t, f.Text, "in the year 2201")
}
