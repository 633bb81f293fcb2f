package adversary_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// census counts how the instances of an application are closed.
type census struct {
	mu   sync.Mutex
	all  []*closing
	late atomic.Int64 // calls after Close
}

// closing is an application that implements io.Closer, and that may have a bug.
type closing struct {
	sum
	census *census
	bug    string
	closed int
}

func (c *census) create(bug string) *closing {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, &closing{census: c, bug: bug})
	return c.all[len(c.all)-1]
}

func (c *census) String() string {
	wrong := 0
	for _, a := range c.all {
		if a.closed != 1 {
			wrong++
		}
	}
	return fmt.Sprintf("instances: %v, not closed exactly once: %d, calls after Close: %d", len(c.all) > 0, wrong, c.late.Load())
}

const allClosed = "instances: true, not closed exactly once: 0, calls after Close: 0"

func (a *closing) Close() error {
	a.closed++
	switch a.bug {
	case "Close panics":
		panic("cannot close")
	case "Close exits":
		runtime.Goexit()
	}
	return errors.New("ignored")
}

func (a *closing) Execute(b *pbft.Block) [][]byte {
	a.census.late.Add(int64(a.closed))
	switch {
	case a.bug == "panics" && a.total > 300:
		panic("too much")
	case a.bug == "exits" && a.total > 300:
		runtime.Goexit()
	}
	return a.sum.Execute(b)
}

func (a *closing) Snapshot(w io.Writer) error {
	a.census.late.Add(int64(a.closed))
	return json.NewEncoder(w).Encode(a.total)
}

func (a *closing) Restore(r io.Reader) error {
	if a.bug == "Restore fails" {
		return errors.New("cannot read")
	}
	return json.NewDecoder(r).Decode(&a.total)
}

func (a *closing) Versions() (oldest, newest uint32) { return 0, 0 }

// verifying is a pbft.SnapshotVerifier that may have a bug.
type verifying struct{ closing }

func (a *verifying) VerifySnapshot(r io.Reader) (pbft.Digest, error) {
	switch a.bug {
	case "disagrees with Digest":
		return a.Digest(), nil
	case "rejects the snapshot":
		return pbft.Digest{}, io.EOF
	}
	var other closing
	err := other.Restore(r)
	return other.Digest(), err
}

func TestInnerVerifier(t *testing.T) {
	inner(t)
	begin := func() *verifying { return &verifying{closing{census: new(census), bug: os.Getenv("VERIFIER_BUG")}} }
	adversary.Check(t, adversary.ForApp(begin), adversary.Workload(add), adversary.Worlds(1), quick)
}

func TestVerifierIsComparedWithDigest(t *testing.T) {
	longtest.Slow(t)
	begin := func() *verifying { return &verifying{closing{census: new(census)}} }
	adversary.Check(t, adversary.ForApp(begin), adversary.Workload(add), adversary.Worlds(1))
	for _, bug := range []string{"disagrees with Digest", "rejects the snapshot"} {
		require.Contains(t, runInner(t, t.TempDir(), "TestInnerVerifier", "VERIFIER_BUG="+bug), "VerifySnapshot "+bug)
	}
}

func TestApplicationsAreClosed(t *testing.T) {
	longtest.Slow(t)
	var c census
	begin := func() pbft.Application { return c.create("") }
	adversary.Check(t, adversary.ForApp(begin), adversary.Workload(add), adversary.Worlds(4))
	adversary.Upgrade(t, begin, begin, adversary.Workload(add), adversary.Worlds(2))
	for _, bug := range []string{"panics", "exits", "Restore fails", "Close panics", "Close exits"} {
		r := adversary.Search(adversary.ForApp(func() *closing { return c.create(bug) }), adversary.Workload(add), adversary.Worlds(2))
		require.NotNil(t, r, bug)
	}
	require.Equal(t, allClosed, c.String())
}

func TestInnerClosing(t *testing.T) {
	inner(t)
	var c census
	defer func() { t.Log(&c) }()
	bug := os.Getenv("CLOSING_BUG")
	adversary.Check(t, adversary.Workload(add), quick, adversary.ForGenesis(func(g message.Genesis) (*closing, error) {
		if bug == "constructor" && len(g.Members) == 7 {
			return nil, errors.New("too many members")
		}
		return c.create(bug), nil
	}), adversary.Replicas(4, 7), adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{firstView{}} }))
}

func TestApplicationsAreClosedAfterFailures(t *testing.T) {
	longtest.Slow(t)
	for bug, want := range map[string]string{
		"none":          "a view was left",
		"panics":        "Execute panics on",
		"exits":         "Execute calls runtime.Goexit",
		"Restore fails": "Restore rejects the snapshot",
		"Close panics":  "Close panics: cannot close",
		"Close exits":   "Close calls runtime.Goexit",
		"constructor":   "create the application for 7 members: too many members",
	} {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			out := runInner(t, t.TempDir(), "TestInnerClosing", "CLOSING_BUG="+bug)
			require.Contains(t, out, want)
			require.Contains(t, out, allClosed)
			require.NotContains(t, out, "goroutine ", "the test fails without crashing")
		})
	}
}

// sixBlocks is violated by every run that executes a sixth block, also on a single replica.
type sixBlocks struct{}

func (sixBlocks) Name() string                 { return "six blocks" }
func (sixBlocks) AtEnd(*adversary.World) error { return nil }

func (sixBlocks) OnEvent(_ *adversary.World, e adversary.Event) error {
	if e.Kind == adversary.Executed && e.Point.Seq >= 6 {
		return errors.New("a sixth block was executed")
	}
	return nil
}

func TestInnerRefusedGenesis(t *testing.T) {
	inner(t)
	usual, refused := (&adversary.Scenario{Replicas: 4}).Genesis(), os.Getenv("REFUSED")
	invariants := map[string][]adversary.Invariant{"size": {sixBlocks{}}}
	adversary.Check(t, adversary.Workload(add), quick, adversary.ForGenesis(func(g message.Genesis) (*sum, error) {
		switch {
		case refused == "size" && len(g.Members) < 4:
			return nil, errors.New("too few members")
		case refused == "interval" && g.Interval != usual.Interval:
			return nil, errors.New("unsupported interval")
		}
		return &sum{}, nil
	}), adversary.Holds(func() []adversary.Invariant { return invariants[refused] }))
}

// Check varies the checkpoint interval of the genesis, and tries a single member while it reduces a failure. It must
// still write its report if the constructor refuses such a genesis.
func TestRefusedGenesis(t *testing.T) {
	longtest.Slow(t)
	for refused, want := range map[string]string{"size": "a sixth block was executed", "interval": "unsupported interval"} {
		out := runInner(t, t.TempDir(), "TestInnerRefusedGenesis", "REFUSED="+refused)
		require.Contains(t, out, want)
		require.Contains(t, out, "TWOTHIRDS_SEED=", "the report is complete")
	}
	exits := adversary.ForApp(func() *sum { runtime.Goexit(); return nil })
	require.NotNil(t, adversary.Search(exits, adversary.Worlds(2)))
}

// deadline is an application that waits for the agreed time to reach 50 seconds after 1970.
type deadline struct {
	sum
	time    *agreed.Time
	reached func()
}

func (d *deadline) Execute(b *pbft.Block) [][]byte {
	for _, op := range b.Ops {
		if d.time.Tick(op) && d.time.Reached(time.Unix(50, 0)) {
			d.reached()
		}
	}
	return d.sum.Execute(b)
}

func deadlineOptions(reached func()) []adversary.Option {
	return []adversary.Option{
		adversary.ForGenesis(func(g message.Genesis) (*deadline, error) {
			now, err := agreed.New(g)
			return &deadline{time: now, reached: reached}, err
		}),
		adversary.MemberWorkload(func(adversary.Source, int) []byte { return agreed.Reading(time.Unix(60, 0)) }),
	}
}

// The agreed time advances only if operations arrive under the keys of the genesis that the application has received.
func TestAgreedTimeAdvances(t *testing.T) {
	for _, n := range []int{1, 4, 7} {
		reached := false
		adversary.Run(t, adversary.Scenario{Replicas: n, Decisions: 40}, deadlineOptions(func() { reached = true })...)
		require.True(t, reached, "%d replicas", n)
	}
}

func TestInnerDeadline(t *testing.T) {
	inner(t)
	adversary.Check(t, deadlineOptions(func() { panic("the deadline has passed") })...)
}

func TestReportsNameMembers(t *testing.T) {
	require.Regexp(t, `the deadline has passed(?s:.*)1\. member \d: "agreed.Time.*\n +2\. member \d: "agreed.Time.*\n *\n`, runInner(t, t.TempDir(), "TestInnerDeadline"))
}
