package adversary_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/linear"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/examples/bank"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// summaryOf returns the summary of a search, which must pass.
func summaryOf(t *testing.T, opts ...adversary.Option) (summary string) {
	t.Helper()
	if f := adversary.Search(append(opts, adversary.OnPass(func(s string) { summary = s }))...); f != nil {
		t.Fatalf("seed %d: %v", f.Seed, f.Failure)
	}
	t.Log(summary)
	return summary
}

// runsWith returns a count from a summary.
func runsWith(t *testing.T, summary, what string) int {
	t.Helper()
	m := regexp.MustCompile(`(\d+) with ` + what).FindStringSubmatch(summary)
	require.NotNil(t, m, "no run with %s", what)
	n, err := strconv.Atoi(m[1])
	require.NoError(t, err)
	return n
}

func TestDefaultRunsReachTheProduct(t *testing.T) {
	longtest.Slow(t)
	check := func(t *testing.T, summary string, runs int) {
		require.Regexp(t, fmt.Sprintf("^%d runs", runs), summary)
		require.GreaterOrEqual(t, runsWith(t, summary, "a start at feature level 4"), runs/2)
		require.GreaterOrEqual(t, runsWith(t, summary, "a snapshot installed"), runs/10)
		require.Positive(t, runsWith(t, summary, "a change of members"))
		require.Less(t, runsWith(t, summary, "a restart"), runs)
	}
	t.Run("ForDir", func(t *testing.T) {
		summary := summaryOf(t, forShelf(""), adversary.Workload(item))
		check(t, summary, 20)
		require.Positive(t, runsWith(t, summary, "a postponed operation"))
	})
	t.Run("ForApp", func(t *testing.T) {
		longtest.Only(t)
		summary := summaryOf(t, adversary.ForApp(bank.New), adversary.Workload(transfer))
		check(t, summary, 200)
		require.Contains(t, summary, "none with a postponed operation")
	})
}

// A program that calls the simulator itself gets all features, whatever its application supports.
func TestCampaignsCopeWithAnyApplication(t *testing.T) {
	longtest.Slow(t)
	for name, begin := range map[string]func(int) pbft.Application{
		"no snapshots": func(int) pbft.Application { return new(sum) },
		"costly":       func(int) pbft.Application { return new(spender) },
	} {
		t.Run(name, func(t *testing.T) {
			c := sim.Campaign{From: 1, To: longtest.Pick[uint64](5, 300), With: []sim.Option{sim.WithApp(begin), sim.WithWorkload(add)}}
			require.Empty(t, c.Run().Failures)
		})
	}
}

// sumModel is the sequential model of a sum.
var sumModel = linear.Model{
	Key: func([]byte) string { return "" },
	Step: func(state string, input []byte) (string, []byte) {
		var total byte
		for _, x := range append([]byte(state), input...) {
			total += x
		}
		return string([]byte{total}), []byte{total}
	},
}

// oneByte is the invariant that the results of a sum are one byte long.
type oneByte struct{}

func (oneByte) Name() string                 { return "one byte" }
func (oneByte) AtEnd(*adversary.World) error { return nil }

func (oneByte) OnEvent(w *adversary.World, e adversary.Event) error {
	if e.Kind != adversary.Executed {
		return nil
	}
	_, results := w.Executed(e.Replica)
	if slices.ContainsFunc(results, func(r []byte) bool { return len(r) != 1 }) {
		return fmt.Errorf("the results are %x", results)
	}
	return nil
}

func TestInvariantsDoNotBlameTheApplication(t *testing.T) {
	for name, sc := range map[string]adversary.Scenario{
		"copied operations": {Byzantine: []sim.Liar{{Replica: 0, Behaviour: "spend-budget"}}, Decisions: 5},
		"an injected bug":   {Mistakes: []sim.Mistake{{Replicas: []int{0, 1, 2, 3}, Block: 3}}, Heal: clock.Second},
	} {
		t.Run(name, func(t *testing.T) {
			adversary.Run(t, sc, adversary.ForApp(func() *sum { return new(sum) }), adversary.Workload(add), adversary.Linearizable(sumModel),
				adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{oneByte{}} }))
		})
	}
}

// The attacker's copies change the sum. Its bundles contain only zeros, which this model does not expect.
func TestModelMayPanicOnOperationsOfAttackers(t *testing.T) {
	panics := 0
	model := sumModel
	model.Step = func(state string, input []byte) (string, []byte) {
		if len(input) != 1 {
			panics++
			panic("not an operation of the workload")
		}
		return sumModel.Step(state, input)
	}
	sc := adversary.Scenario{Byzantine: []sim.Liar{{Replica: 0, Behaviour: "compose(spend-budget,bundles)"}}, Decisions: 12}
	adversary.Run(t, sc, adversary.ForApp(func() *sum { return new(sum) }), adversary.Workload(add), adversary.Linearizable(model))
	require.Positive(t, panics)
}

func TestEveryOnPassIsCalled(t *testing.T) {
	var first string
	last := summaryOf(t, adversary.Worlds(1), adversary.OnPass(func(s string) { first = s }))
	require.NotEmpty(t, first)
	require.Equal(t, last, first)
}

func TestUpgradeThatAddsSnapshots(t *testing.T) {
	longtest.Slow(t)
	old := func() pbft.Application { return struct{ pbft.Application }{bank.New()} }
	next := func() pbft.Application { return bank.New() }
	adversary.Upgrade(t, old, next, adversary.Workload(transfer), adversary.Worlds(longtest.Pick(1, 40)))
}
