package solo_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// cell stores what its function returns for each operation. A closure hides the value, as a database would.
type cell struct {
	value func() *string
	next  func(*pbft.Block) string
}

func newCell(next func(*pbft.Block) string) cell {
	var value string
	return cell{func() *string { return &value }, next}
}

func (c cell) Execute(b *pbft.Block) [][]byte {
	return each(b, func([]byte) string {
		*c.value() = fmt.Sprint(b.Seq, " ", c.next(b))
		return "stored"
	})
}

func (c cell) Digest() pbft.Digest { return sha256.Sum256([]byte(*c.value())) }

func (c cell) Snapshot(w io.Writer) error {
	_, err := io.WriteString(w, *c.value())
	return err
}

func (c cell) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	*c.value() = string(b)
	return err
}

// uncovered has a digest that covers the block of the last operation but not the value, like a hash chain of operations.
type uncovered struct{ cell }

func (u uncovered) Digest() pbft.Digest {
	block, _, _ := strings.Cut(*u.value(), " ")
	return sha256.Sum256([]byte(block))
}

// asking calls the function only to answer queries.
type asking struct{ uncovered }

func (asking) Execute(b *pbft.Block) [][]byte     { return make([][]byte, len(b.Ops)) }
func (a asking) Query(pbft.Query) ([]byte, error) { return []byte(a.next(nil)), nil }

func constant(*pbft.Block) string { return "row" }
func random(*pbft.Block) string   { return fmt.Sprint(rand.Uint64()) }

var twoBlocks = slices.Repeat([][]solo.Op{{{Data: []byte("put")}, {Data: []byte("put")}, {Data: []byte("get"), Query: true}}}, 2)

// search tests an application as adversary.Check does.
func search(t *testing.T, begin func() pbft.Application) *solo.Fault {
	x := solo.Tester{Test: t, Open: func(string) (pbft.Application, error) { return begin(), nil }, ShrinkFor: time.Minute}
	if f := x.Find(twoBlocks, time.Minute); f != nil {
		return f
	}
	return x.FindLater(twoBlocks)()
}

// clockOfC stands for the real clock. Its second ends when the test waits for that, and at one chosen reading.
type clockOfC struct {
	now                     time.Time
	readings, tickAt, waits int
}

func newClockOfC(t *testing.T, tickAt int) *clockOfC {
	c := &clockOfC{now: time.Unix(1e9, 5e8), tickAt: tickAt}
	solo.SetRealClock(t, func() time.Time { return c.now }, func(d time.Duration) {
		if d > 0 {
			c.waits++
			c.now = c.now.Add(d)
		}
	})
	return c
}

func (c *clockOfC) seconds(*pbft.Block) string {
	c.readings++
	if c.readings == c.tickAt {
		c.now = c.now.Add(time.Second)
	}
	return fmt.Sprint(c.now.Unix())
}

func TestClockOfCIsNamedWhereverASecondEnds(t *testing.T) {
	longtest.Slow(t)
	for want, wrap := range map[string]func(cell) pbft.Application{
		"Execute or Digest depends on the clock":   func(c cell) pbft.Application { return c },
		"Execute or Snapshot depends on the clock": func(c cell) pbft.Application { return uncovered{c} },
		"Query depends on the clock":               func(c cell) pbft.Application { return asking{uncovered{c}} },
	} {
		for tickAt := 0; tickAt < 400; tickAt += 13 {
			clock := newClockOfC(t, tickAt)

			f := search(t, func() pbft.Application { return wrap(newCell(clock.seconds)) })

			require.NotNil(t, f, "the second ends at reading %d", tickAt)
			require.Regexp(t, "^"+want, f.What, "the second ends at reading %d", tickAt)
		}
	}
}

func TestCorrectApplicationWaitsAtMostOnce(t *testing.T) {
	clock := newClockOfC(t, 0)
	x := solo.Tester{Test: t, Open: func(string) (pbft.Application, error) { return newCell(constant), nil }}

	require.Nil(t, x.Find(twoBlocks, time.Minute))
	require.Zero(t, clock.waits)

	require.Nil(t, x.FindLater(twoBlocks)())
	require.Equal(t, 1, clock.waits)

	finish := x.FindLater(twoBlocks)
	clock.now = clock.now.Add(time.Second)
	require.Nil(t, finish())
	require.Equal(t, 1, clock.waits, "other work has taken the place of the wait")
}

const noCondition = "^(the cause is unknown|Execute( or Digest)? is not deterministic): "

func TestSingleFailureNamesNoCondition(t *testing.T) {
	longtest.Slow(t)
	unknown := 0
	for failAt := 1; failAt < 400; failAt += 9 {
		newClockOfC(t, 0)
		calls := 0
		once := func(*pbft.Block) string {
			calls++
			return fmt.Sprint(calls == failAt)
		}

		f := search(t, func() pbft.Application { return newCell(once) })

		if f != nil {
			require.Regexp(t, noCondition, f.What, "call %d fails", failAt)
			unknown += strings.Count(f.What, "unknown")
		}
	}
	require.Positive(t, unknown)
}

func TestRareFailureNamesNoCondition(t *testing.T) {
	longtest.Slow(t)
	for seed := range uint64(40) {
		newClockOfC(t, 0)
		src := rand.New(rand.NewPCG(seed, 0))
		rarely := func(*pbft.Block) string { return fmt.Sprint(src.IntN(200) == 0) }

		f := search(t, func() pbft.Application { return newCell(rarely) })

		if f != nil {
			require.Regexp(t, noCondition, f.What, "seed %d", seed)
		}
	}
}

// In the trials of the clock, the first replica executes all blocks before the second one begins. So must the control.
func TestOrderOfReplicasIsNotBlamedOnTheClock(t *testing.T) {
	newClockOfC(t, 0)
	var last pbft.Block
	behind := func(b *pbft.Block) string {
		defer func() { last.Seq = b.Seq }()
		return fmt.Sprint(last.Seq > b.Seq)
	}
	begin := func() pbft.Application {
		last.Seq = 0
		return newCell(behind)
	}

	f := solo.Find(t, begin, slices.Repeat(onePayment, 2), time.Minute)

	require.NotNil(t, f)
	require.Regexp(t, noCondition, f.What)
}

// lossy restores nothing.
type lossy struct{ uncovered }

func (lossy) Restore(io.Reader) error { return nil }

// labelled writes the same snapshot in each call, but each instance writes another.
type labelled struct {
	cell
	label string
}

func (l labelled) Snapshot(w io.Writer) error {
	_, err := io.WriteString(w, l.label)
	return err
}

func TestSnapshotIsBlamedOnlyForItsOwnFaults(t *testing.T) {
	const ofExecute = "^Execute may have made the states differ, and Digest does not cover the difference: "
	for name, c := range map[string]struct {
		begin func() pbft.Application
		want  string
	}{
		"states differ":        {func() pbft.Application { return uncovered{newCell(random)} }, ofExecute},
		"Restore is wrong too": {func() pbft.Application { return lossy{uncovered{newCell(random)}} }, ofExecute},
		"instances differ":     {func() pbft.Application { return labelled{newCell(constant), random(nil)} }, "^Snapshot is not deterministic: "},
	} {
		t.Run(name, func(t *testing.T) {
			newClockOfC(t, 0)

			f := search(t, c.begin)

			require.NotNil(t, f)
			require.Regexp(t, c.want, f.What)
		})
	}
}

func TestReducedStepIsShownWhole(t *testing.T) {
	op := strings.Repeat("padding ", 400) + "the cause"

	f := solo.Find(t, func() pbft.Application { return newCell(random) }, [][]solo.Op{{{Data: []byte(op)}}}, time.Minute)

	require.NotNil(t, f)
	require.Equal(t, 1, strings.Count(f.Text, op))
	require.Less(t, len(f.What), 400)
}

// scratched has a field that differs after a restart without harm. Its Restore loses the hidden value.
type scratched struct {
	cell
	blocks int
}

func (s *scratched) Execute(b *pbft.Block) [][]byte {
	s.blocks++
	return s.cell.Execute(b)
}

func (*scratched) Restore(io.Reader) error { return nil }

func TestHiddenStateIsMentionedBesideAHarmlessField(t *testing.T) {
	f := solo.Find(t, func() pbft.Application { return &scratched{cell: newCell(constant)} }, onePayment, time.Minute)

	require.NotNil(t, f)
	require.Regexp(t, `(?s)scratched.blocks.*pbft.StateDescriber`, f.Text)
}
