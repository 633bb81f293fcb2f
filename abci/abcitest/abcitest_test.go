package abcitest_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/abcitest"
	"github.com/twothirds-bft/twothirds/abci/internal/grammar"
	"github.com/twothirds-bft/twothirds/adversary"
)

// census records what all instances of a test have seen.
type census struct {
	mu     sync.Mutex
	open   int
	calls  map[string]int
	latest time.Time
	err    error // the first call that broke the adapter's promises, as the undecided rounds of Check do on purpose
}

type counted struct {
	*grammar.Recorder
	census *census
	latest time.Time
}

func (c *census) begin() *counted {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open++
	return &counted{Recorder: grammar.Record(newBank()), census: c}
}

func (a *counted) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	a.latest = req.Time
	return a.Recorder.FinalizeBlock(ctx, req)
}

func (a *counted) Close() error {
	c := a.census
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open--
	for method := range c.calls {
		c.calls[method] += a.Count(method)
	}
	if a.latest.After(c.latest) {
		c.latest = a.latest
	}
	if c.err == nil {
		c.err = a.Err()
	}
	return nil
}

func newCensus(methods ...string) *census {
	c := &census{calls: map[string]int{}}
	for _, m := range methods {
		c.calls[m] = 0
	}
	return c
}

func (c *census) verify(t *testing.T) {
	require.Zero(t, c.open, "instances that were not closed exactly once")
	require.Greater(t, c.latest, time.Date(2026, time.January, 1, 1, 0, 0, 0, time.UTC), "time advances")
	for method, n := range c.calls {
		require.Positive(t, n, method)
	}
}

func TestCorrectApplication(t *testing.T) {
	c := newCensus("CheckTx", "PrepareProposal", "Commit", "LoadSnapshotChunk", "ApplySnapshotChunk")
	adversary.Check(t, abcitest.For(c.begin, drawPayment, abcitest.Genesis(bankGenesis), abcitest.SnapshotInterval(bankInterval)), adversary.Worlds(4))
	c.verify(t)
}

// Without an interval, replicas of a cluster restart by executing all heights again.
func TestClusterWithoutSnapshots(t *testing.T) {
	c := newCensus("ProcessProposal", "FinalizeBlock")
	require.Nil(t, adversary.Search(abcitest.For(c.begin, drawPayment, abcitest.Genesis(bankGenesis)), adversary.Worlds(8), adversary.Replicas(4, 7)))
	require.NoError(t, c.err)
	c.verify(t)
}

// reports has the parts of the report for each bug. The first is in its summary.
var reports = map[string][]string{
	"kvstore": {
		`Commit panics at height 1 on "a:b" in an unprepared proposal: unexpected tx format`, "kvstore/kvstore.go:", `panic(fmt.Sprintf("unexpected tx format`,
		"Have ProcessProposal reject",
	},
	"clock":                                {"FinalizeBlock depends on the clock", "bank_test.go:", "a day later: height 1", "field Time of the request"},
	"map order in results":                 {"FinalizeBlock is not deterministic", `"list"`, "typical of iterating over a map"},
	"map order in the app hash":            {"FinalizeBlock is not deterministic", "the other:   height 1, app hash"},
	"CheckTx charges":                      {"CheckTx, PrepareProposal or ProcessProposal changes the state", "bank.fees"},
	"ProcessProposal charges":              {"CheckTx, PrepareProposal or ProcessProposal changes the state", "bank.fees"},
	"CheckTx panics":                       {"CheckTx panics on ", `panic("no such account")`},
	"incoherent":                           {"ProcessProposal rejects a correct validator's proposal at height 1", "PrepareProposal has just returned"},
	"missing result":                       {"FinalizeBlock fails at height 1", "it must return one for each"},
	"snapshot loses a counter":             {"a snapshot does not reproduce the state", "bank.Payments is wrong after Restore", "ApplySnapshotChunk"},
	"snapshot loses the balances":          {"a snapshot does not reproduce the state of height 3", "the application reports height 3 and app hash"},
	"needs ProcessProposal":                {"a replay does not reproduce the state", "anything that ProcessProposal has left behind"},
	"stamp is trusted":                     {"FinalizeBlock panics at height 1", "appended to a prepared proposal", "invalid payment"},
	"stamp that only its proposer accepts": {"ProcessProposal rejects a correct validator's proposal at height 1"},
	"no app_state":                         {"InitChain fails", "abcitest.Genesis"},
	"wrong interval":                       {"lists no snapshot of height 2", "abcitest.SnapshotInterval"},
}

const bugVariable = "ABCITEST_BUG"

// TestBug fails on purpose. TestReports runs it in a process of its own.
func TestBug(t *testing.T) {
	bug := os.Getenv(bugVariable)
	opts := []abcitest.Option{abcitest.Genesis(bankGenesis), abcitest.SnapshotInterval(bankInterval)}
	switch bug {
	case "":
		t.Skip("TestReports runs this test")
	case "kvstore":
		adversary.Check(t, abcitest.For(kvstore.NewInMemoryApplication, drawPair))
	case "stamp is trusted", "stamp that only its proposer accepts":
		begin := func() *stamped { return &stamped{bank: bank{bug: bug}, late: func() {}} }
		adversary.Check(t, abcitest.For(begin, drawPayment, opts...), adversary.Worlds(1))
		return
	case "needs ProcessProposal":
		opts = opts[:1]
	case "no app_state":
		opts = nil
	case "wrong interval":
		opts = append(opts, abcitest.SnapshotInterval(2))
	}
	adversary.Check(t, abcitest.For(func() *bank { return &bank{bug: bug} }, drawPayment, opts...), adversary.Worlds(1))
}

func TestReports(t *testing.T) {
	exe, err := os.Executable()
	require.NoError(t, err)
	for bug, parts := range reports {
		t.Run(bug, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), exe, "-test.run", "^TestBug$")
			cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), bugVariable+"="+bug, "TWOTHIRDS_SEED=")
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			require.Error(t, err)
			report := strings.Join(strings.Fields(string(out)), " ")
			for _, part := range parts {
				require.Contains(t, report, strings.Join(strings.Fields(part), " "))
			}
			for _, adapter := range []string{"Execute", "Admit", "Digest", "internal/chain", "replica.go", "journal", "types/application.go"} {
				require.NotContains(t, report, adapter)
			}
		})
	}
}
