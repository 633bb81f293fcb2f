package adversary_test

import (
	"crypto/sha256"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/linear"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sum is an application whose state is the sum of its operations' bytes.
type sum struct{ total uint64 }

func (a *sum) Execute(b *pbft.Block) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i := range b.Ops {
		for _, x := range b.Ops[i].Data {
			a.total += uint64(x)
		}
		out[i] = []byte{byte(a.total)}
	}
	return out
}

func (a *sum) Digest() pbft.Digest {
	return sha256.Sum256([]byte{byte(a.total), byte(a.total >> 8), byte(a.total >> 16)})
}

func add(src adversary.Source) []byte { return []byte{byte(src.Draw("amount", 256))} }

func TestCorrectApplication(t *testing.T) {
	longtest.Slow(t)
	adversary.Check(t, adversary.ForApp(func() *sum { return &sum{} }), adversary.Workload(add), adversary.Worlds(longtest.Pick(5, 60)))
}

// staleReads is a store that answers each read with the result of the read before. All replicas do the same, so only
// the clients' history shows it.
type staleReads struct {
	*linear.KV
	last map[string][]byte
}

func (a *staleReads) Execute(b *pbft.Block) [][]byte {
	out := a.KV.Execute(b)
	for i := range b.Ops {
		op := string(b.Ops[i].Data)
		if old, ok := a.last[op]; ok && strings.HasPrefix(op, string(linear.Get("")[:1])) {
			a.last[op], out[i] = out[i], old
		} else {
			a.last[op] = out[i]
		}
	}
	return out
}

func TestLinearizable(t *testing.T) {
	longtest.Slow(t)
	load := linear.Workload(3)
	work := adversary.Workload(func(src adversary.Source) []byte { return load(src.Draw) })
	adversary.Check(t, adversary.ForApp(linear.NewKV), work, adversary.Linearizable(linear.KVModel()), adversary.Worlds(longtest.Pick(5, 60)))
}

func TestInnerStale(t *testing.T) {
	inner(t)
	load := linear.Workload(1)
	work := adversary.Workload(func(src adversary.Source) []byte { return load(src.Draw) })
	adversary.Check(t, adversary.ForApp(func() *wrapped { return &wrapped{staleReads{linear.NewKV(), map[string][]byte{}}} }), work,
		adversary.Linearizable(linear.KVModel()), quick)
}

// wrapped hides the snapshot methods of linear.KV.
type wrapped struct{ app staleReads }

func (w *wrapped) Execute(b *pbft.Block) [][]byte { return w.app.Execute(b) }
func (w *wrapped) Digest() pbft.Digest            { return w.app.Digest() }

func TestSizes(t *testing.T) {
	adversary.Check(t, adversary.Replicas(1, 5, 7), adversary.Worlds(longtest.Pick(6, 30)), adversary.Decisions(10))
}

// firstView is an invariant that breaks as soon as a replica leaves view 0.
type firstView struct{}

func (firstView) Name() string { return "first view" }
func (firstView) OnEvent(_ *adversary.World, e adversary.Event) error {
	if e.Kind == adversary.Entered && e.View >= 1 {
		return errors.New("a view was left")
	}
	return nil
}
func (firstView) AtEnd(*adversary.World) error { return nil }

// gossip is a behaviour that a user of the package could write: it sends each message three times.
var gossip = adversary.Behaviour{
	Name: "gossip", About: "sends every message three times",
	New: func(e *adversary.Env) adversary.Sender {
		return func(to message.ReplicaID, m message.Message) {
			for range 3 {
				e.Send(to, m)
			}
		}
	},
}

func TestOwnBehaviour(t *testing.T) {
	adversary.Check(t, adversary.Liars(gossip), adversary.Worlds(longtest.Pick(5, 40)))
	r := adversary.Run(t, adversary.Scenario{Byzantine: []sim.Liar{{Replica: 1, Behaviour: "gossip"}}}, adversary.Liars(gossip))
	require.GreaterOrEqual(t, r.Decisions, 20)
}

func FuzzWorld(f *testing.F) {
	adversary.Fuzz(f, adversary.ForApp(func() *sum { return &sum{} }), adversary.Workload(add), adversary.Decisions(5))
}

var quick = adversary.ShrinkFor(longtest.Pick(200*time.Millisecond, 2*time.Second))

// Tests named TestInner fail on purpose. TestFailures and others run them in a separate process.
func TestInnerNondeterministic(t *testing.T) {
	inner(t)
	made := 0
	adversary.Check(t, adversary.ForApp(func() *sum { made++; return &sum{total: uint64(made % 4)} }), adversary.Workload(add), quick)
}

// rare computes a wrong state once in each process, so the failure never recurs.
type rare struct{ sum }

var made atomic.Int64

func (a *rare) Execute(b *pbft.Block) [][]byte {
	if made.Add(1) == 100 {
		a.total++
	}
	return a.sum.Execute(b)
}

func TestInnerRare(t *testing.T) {
	inner(t)
	adversary.Check(t, adversary.ForApp(func() *rare { return &rare{} }), adversary.Workload(add), quick)
}

func TestInnerInvariant(t *testing.T) {
	inner(t)
	adversary.Check(t, adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{firstView{}} }), adversary.Liars(gossip), quick)
}

// retaining is a register that keeps a slice of the operation's bytes without copying them.
type retaining struct {
	sum
	value []byte
}

func (a *retaining) Execute(b *pbft.Block) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i := range b.Ops {
		out[i] = a.value
		a.value = b.Ops[i].Data
	}
	return out
}

func TestInnerRetaining(t *testing.T) {
	inner(t)
	adversary.Check(t, adversary.ForApp(func() *retaining { return &retaining{} }), adversary.Workload(add), quick)
}

// reusing writes the results of each block over those of the block before.
type reusing struct {
	sum
	out []byte
}

func (a *reusing) Execute(b *pbft.Block) [][]byte {
	out := a.sum.Execute(b)
	a.out = a.out[:0]
	for i := range out {
		a.out = append(a.out, out[i]...)
		out[i] = a.out[len(a.out)-1:]
	}
	return out
}

func TestInnerReusing(t *testing.T) {
	inner(t)
	adversary.Check(t, adversary.ForApp(func() *reusing { return &reusing{out: make([]byte, 0, 1<<16)} }), adversary.Workload(add), quick)
}

// asserting is an application that fails its test once its sum reaches 1000.
type asserting struct {
	sum
	t *testing.T
}

func (a *asserting) Execute(b *pbft.Block) [][]byte {
	require.Less(a.t, a.total, uint64(1000))
	return a.sum.Execute(b)
}

func TestInnerAsserting(t *testing.T) {
	inner(t)
	adversary.Check(t, adversary.ForApp(func() *asserting { return &asserting{t: t} }), adversary.Workload(add), quick)
}

// Run also reports bugs of the application.
func TestInnerRun(t *testing.T) {
	inner(t)
	adversary.Run(t, adversary.Scenario{Interval: 1}, adversary.ForApp(func() *guesser { return &guesser{} }), adversary.Workload(add))
}

func inner(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") == "" {
		t.Skip("fails on purpose: TestFailures runs it")
	}
}

// Check reports the command that reruns the failing seed, and saves the shrunk scenario. The next run replays the saved
// scenario first.
func TestFailures(t *testing.T) {
	longtest.Slow(t)
	for test, want := range map[string]string{
		"TestInnerInvariant": "first view at ", "TestInnerStale": "I14: ",
	} {
		t.Run(test, func(t *testing.T) {
			if test == "TestInnerStale" {
				longtest.Only(t)
			}
			t.Parallel()
			dir := t.TempDir()
			run := func(env ...string) string { return runInner(t, dir, test, env...) }
			out := run()
			require.Contains(t, out, want)
			require.Contains(t, out, "TWOTHIRDS_SEED=")
			require.Contains(t, out, "go test -run '^"+test+"$'")
			saved, err := filepath.Glob(filepath.Join(dir, "testdata", "adversary", test, "*.toml"))
			require.NoError(t, err)
			require.Len(t, saved, 1)
			again := run()
			require.Contains(t, again, filepath.Base(saved[0]))
			require.Contains(t, again, want)
			alone := run(regexp.MustCompile(`TWOTHIRDS_SEED=\d+`).FindString(out))
			require.NotContains(t, alone, "(replays", "the seed runs instead of the saved failure")
			require.Contains(t, alone, want)
		})
	}
}

// The report of a bug in the application does not mention the protocol. It names the method and the operation.
func TestFaultsOfApplications(t *testing.T) {
	longtest.Slow(t)
	for test, want := range map[string]string{
		"TestInnerNondeterministic": `(?s)new replicas do not start in the same state\n.*sum.total +one replica: +\d`,
		"TestInnerRare":             `(?s)Execute is not deterministic.*Execute +\S*check_test.go:\d+.*a replay did not reproduce it`,
		"TestInnerRetaining":        `(?s)Execute keeps an operation's bytes without copying them.*retaining.value points into`,
		"TestInnerReusing":          `(?s)Execute overwrites a result that it has returned.*reusing.out shares memory with a result`,
		"TestInnerAsserting":        `(?s)Execute calls runtime.Goexit on .*, as a failed test assertion does.*not replayed`,
		"TestInnerRun":              `(?s)Execute is not deterministic.*results_test.go:\d+.*"guess \d+"`,
		"TestInnerGuesser":          `(?s) replicas return different results for .*results_test.go:\d+.*one replica: +"guess \d+"\n.* the other: +"guess \d+"`,
	} {
		t.Run(test, func(t *testing.T) {
			t.Parallel()
			out := runInner(t, t.TempDir(), test)
			require.Regexp(t, want, out)
			if test != "TestInnerRun" {
				require.Contains(t, out, "go test -run '^"+test+"$'")
			}
			require.NotRegexp(t, "PREPARE|Byzantine|No invariant was violated", out)
		})
	}
}

// runInner runs a test that fails in a separate process and returns its output.
func runInner(t *testing.T, dir, test string, env ...string) string {
	exe, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), exe, "-test.run", "^"+test+"$", "-test.timeout=5m")
	cmd.Dir, cmd.Env = dir, append(append(os.Environ(), "TWOTHIRDS_INNER=1"), env...)
	out, err := cmd.CombinedOutput()
	require.Error(t, err, "%s", out)
	return string(out)
}
