package chaos

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// variant makes the test binary a replica.
const variant = "CHAOS_TEST_VARIANT"

func TestMain(m *testing.M) {
	switch v := os.Getenv(variant); {
	case v == "":
		os.Exit(m.Run())
	case v == "stops", v == "bad log" && os.Args[1] == "log":
		fmt.Println("out of luck")
		os.Exit(1)
	}
	twothirds.Main(func(string) (pbft.Config, error) {
		store, err := kv.New(kv.Config{})
		switch os.Getenv(variant) {
		case "pid":
			return pbft.Config{Application: pidApp{}}, nil
		case "zero digest":
			return pbft.Config{Application: &latchApp{}}, nil
		case "slow digest":
			return pbft.Config{Application: &latchApp{digest: pbft.Digest{2}, delay: 150 * time.Millisecond}}, nil
		}
		return pbft.Config{Application: store}, err
	})
}

// pidApp is not deterministic, and has no snapshots.
type pidApp struct{}

func (pidApp) Digest() pbft.Digest { return pbft.Digest{1} }

func (pidApp) Execute(b *pbft.Block) (results [][]byte) {
	for range b.Ops {
		results = append(results, fmt.Append(nil, os.Getpid()))
	}
	return results
}

// latchApp reaches its final state with the first operation.
type latchApp struct {
	digest pbft.Digest
	delay  time.Duration // of each call of Digest
}

func (a *latchApp) Digest() pbft.Digest {
	time.Sleep(a.delay)
	return a.digest
}

func (a *latchApp) Execute(b *pbft.Block) [][]byte {
	if len(b.Ops) > 0 {
		a.digest = pbft.Digest{1}
	}
	return make([][]byte, len(b.Ops))
}

func testConfig(t *testing.T, v string) Config {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGTERM")
	}
	op := func(context.Context) ([]byte, error) {
		return kv.Append(nil, kv.Set, []byte("key"), make([]byte, 16<<10))
	}
	return Config{
		Cluster: harness.Config{Place: harness.Place{Dir: t.TempDir()}, Env: []string{variant + "=" + v}, Testnet: Stress},
		Load:    Operations(op, nil), Rate: 200, Out: t.Output(), Faults: []Kind{Crash}, Rounds: 1, Patience: 8 * time.Minute,
	}
}

func TestCorrectApplicationPasses(t *testing.T) {
	longtest.Only(t)
	cfg := testConfig(t, "correct")
	cfg.Script = &Script{Replicas: 4, Round: Round{
		{Kind: Break, Victims: []int{3}},
		{Kind: Crash, Victims: []int{1, 2}, Startup: 20 * time.Millisecond},
		{Kind: Crash, Victims: upTo(4)},
		{Kind: Stop, Victims: []int{3}}, // its process has only just begun
		{Kind: Amnesia, Victims: []int{2}},
	}}
	r, err := Run(t.Context(), cfg)
	require.NoError(t, err)
	require.Equal(t, []int{1, 1, 1 + 2*2 + 4 + 4, 5}, []int{r.Transfers, r.Comparisons, r.Verified, len(r.Logs)})
	require.Greater(t, r.Compared, r.Blocks)
	require.Empty(t, r.Unchecked)
	require.Nil(t, r.Work, "the application is not on package state")
	require.Equal(t, "Passed: no violation was found", r.Verdict())
	left, err := os.ReadDir(cfg.Cluster.Place.Dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestFaultyProgramFails(t *testing.T) {
	longtest.Slow(t)
	for v, want := range map[string]string{
		"stops": "(?s)stopped by itself.*out of luck", "bad log": "(?s)'log verify' rejects.*out of luck", "pid": verdict.ErrResults.Error(),
	} {
		t.Run(v, func(t *testing.T) {
			r, err := Run(t.Context(), testConfig(t, v))
			require.Regexp(t, want, err)
			require.DirExists(t, r.Kept)
		})
	}
}

func TestBreakNeedsSnapshots(t *testing.T) {
	longtest.Slow(t)
	cfg := testConfig(t, "pid")
	cfg.Faults = []Kind{Break}
	r, err := Run(t.Context(), cfg)
	require.ErrorContains(t, err, "does not implement pbft.Snapshotter")
	require.Nil(t, r)
}

func TestOnlyFaultyReplicasAreExcused(t *testing.T) {
	vote := &message.Prepare{Sig: make([]byte, 64)}
	raw, err := wire.AppendEvidence(nil, &message.Evidence{Kind: message.EvidenceBase, Culprit: 1, First: vote, Second: vote})
	require.NoError(t, err)
	for want, event := range map[string]func(*runner){
		"has become a learner": func(r *runner) { r.inspect(&statuspage.Report{Replica: 1, Learner: "lost"}) },
		"conflicting messages": func(r *runner) { r.inspect(&statuspage.Report{Evidence: []string{hex.EncodeToString(raw)}}) },
		"stopped by itself":    func(r *runner) { r.exited(1, errors.New("exit status 1")) },
	} {
		var failure error
		r := &runner{replicas: make([]replica, 4), fail: func(err error) { failure = err }}
		r.replicas[1].faulty.Store(true)
		event(r)
		require.NoError(t, failure)
		r.replicas[1].faulty.Store(false)
		event(r)
		require.ErrorContains(t, failure, want)
	}
}

func TestServiceNeedsANewOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &runner{ctx: t.Context(), cfg: Config{Patience: 2 * time.Second}, meter: meter{began: time.Now()}}
		time.AfterFunc(time.Second, func() { r.meter.add(0, nil) })
		require.ErrorContains(t, r.awaitService(), "timed out")
		time.AfterFunc(time.Second, func() { r.meter.add(r.meter.now(), nil) })
		require.NoError(t, r.awaitService())
		require.Equal(t, []Second{{}, {1, time.Second, time.Second}, {}}, r.meter.seconds)
		require.Equal(t, 2*time.Second+pollEvery, r.meter.read().pause)
	})
}

func TestVerdictAdmitsAMissingRecord(t *testing.T) {
	s, err := verdict.New().Check()
	require.NoError(t, err)
	require.Contains(t, (&Result{Summary: s}).Verdict(), "were not checked")
}

func TestCutLinks(t *testing.T) {
	for want, a := range map[string]*action{
		"02 03 12 13 20 21 30 31 ": {Fault: Fault{Kind: Partition}, ids: []int{0, 1}},
		"10 12 13 ":                {Fault: Fault{Kind: OneWay, OneWay: true}, ids: []int{1}},
		"02 20 ":                   {Fault: Fault{Kind: Bridge}, ids: []int{0}, others: []int{2}},
		"":                         {Fault: Fault{Kind: Crash}, ids: []int{0}},
	} {
		r, cut := &runner{replicas: make([]replica, 3), active: []*action{a, {Kind: SlowLinks, ids: upTo(3)}}}, ""
		for from, links := range r.conditions().Links {
			for to, link := range links {
				if link.Cut {
					cut += fmt.Sprintf("%d%d ", from, to)
				}
			}
		}
		require.Equal(t, want, cut)
	}
}

func TestReportIsBoundedText(t *testing.T) {
	const hostile = "</pre></title><script>"
	r := Result{
		Failure: errors.New(hostile), Events: []Event{{Kind: viewChange, Text: hostile}}, Seconds: []Second{{}},
		Logs: []Log{newLog(0, strings.Repeat("x", 4*logMax)+hostile)},
	}
	var page strings.Builder
	require.NoError(t, r.WriteHTML(&page, hostile))
	require.Equal(t, 5, strings.Count(page.String(), "&lt;script&gt;"))
	require.NotRegexp(t, "<script|NaN|Inf", page.String())
	require.Less(t, page.Len(), 2*logMax)
}

func TestVerdictNamesMissingFaults(t *testing.T) {
	r := Result{Faults: []Kind{Crash, Break}, Events: []Event{{Kind: Crash}}}
	require.Equal(t, "Passed in part: no violation was found. Faults not reached: break", r.Verdict())

	r.Events = append(r.Events, Event{Kind: Break})
	require.Equal(t, "Passed: no violation was found", r.Verdict())

	r.LeftOut = []string{"power: needs root", "loss: needs --namespaces"}
	require.Equal(t, "Passed: no violation was found. Left out: power, loss", r.Verdict())
}

// The load is too light for the logs to be compacted, and the application refuses all of it.
func TestIdleRunDoesNotPass(t *testing.T) {
	longtest.Only(t)
	cfg := testConfig(t, "correct")
	cfg.Load = Operations(func(context.Context) ([]byte, error) { return []byte("garbage"), nil }, nil)
	cfg.Faults, cfg.Rate, cfg.Patience = []Kind{Break}, 10, time.Minute

	r, err := Run(t.Context(), cfg)

	require.ErrorContains(t, err, "the logs were not compacted in time")
	require.NoError(t, r.Failure)
	require.Zero(t, r.counts()[Break])
	require.Regexp(t, `^NO WORK WAS DONE: the digest .* Faults not reached: break$`, r.Verdict())
}

// At first, the status pages of these applications show no digest.
func TestOneChangeOfTheDigestIsWork(t *testing.T) {
	longtest.Only(t)
	for _, v := range []string{"zero digest", "slow digest"} {
		t.Run(v, func(t *testing.T) {
			r, err := Run(t.Context(), testConfig(t, v))

			require.NoError(t, err)
			require.Equal(t, "Passed: no violation was found", r.Verdict())
		})
	}
}

// No replica of this cluster runs, and it has neither disks, relays nor spares.
func TestFaultThatFailsIsNotCounted(t *testing.T) {
	cluster, err := harness.Open(t.Context(), harness.Config{Place: harness.Place{Dir: t.TempDir()}, Replicas: 4})
	require.NoError(t, err)
	defer cluster.Close(false)
	for _, k := range kinds {
		if k.Kind == Amnesia { // it needs no running replica
			continue
		}
		var out strings.Builder
		r := &runner{cluster: cluster, cfg: Config{Out: &out}, seats: upTo(4), replicas: make([]replica, 4)}
		r.cfg.Cluster.Args = []string{"no subcommands"}
		r.ctx, r.fail = context.WithCancelCause(t.Context())
		a := &action{runner: r, Kind: k.Kind, Victims: []int{1}, Delay: time.Second, Rate: 1e6, Loss: 0.1}

		require.Error(t, a.begin(), k.Kind)
		a.record()

		require.Empty(t, r.result.Events, k.Kind)
		require.Regexp(t, `^[^\n]* could not complete [^\n]*\n$`, out.String())
	}
}

func TestFaultWithoutItsEffectIsNotReached(t *testing.T) {
	r := &runner{ctx: t.Context(), cfg: Config{Out: t.Output()}, result: Result{Faults: []Kind{Break}}}
	a := &action{runner: r, Kind: Break, ids: []int{0}, hit: true}

	a.miss("it came too late")
	a.record()

	require.Empty(t, r.result.Events)
	require.Equal(t, "Passed in part: no violation was found. Faults not reached: break", r.result.Verdict())

	a.hit = true
	a.record()

	require.Len(t, r.result.Events, 1)
	require.NotContains(t, r.result.Verdict(), "not reached")
}
