package adversary_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

func sumWith(opts ...adversary.Option) []adversary.Option {
	return append(opts, adversary.ForApp(func() *sum { return new(sum) }), adversary.Workload(add), adversary.Worlds(2), adversary.Decisions(3))
}

func TestPassCountsUndecidedHistories(t *testing.T) {
	require.NotContains(t, summaryOf(t, sumWith()...), "undecided")
	require.Contains(t, summaryOf(t, sumWith(adversary.Linearizable(sumModel))...), "left 0 of 2 histories undecided")
	require.Contains(t, summaryOf(t, sumWith(adversary.LinearizableWithin(sumModel, 1))...), "left 2 of 2 histories undecided")
}

// logKeeper keeps what a test logs.
type logKeeper struct {
	testing.TB

	text string
}

func (l *logKeeper) Log(args ...any) { l.text += fmt.Sprintln(args...) }

// The attacker's copies make the clients' history alone look broken. The limit then ends the search that includes them.
func TestRunLogsAnUndecidedHistory(t *testing.T) {
	sc := adversary.Scenario{Byzantine: []sim.Liar{{Replica: 0, Behaviour: "spend-budget"}}, Decisions: 5}
	wrong := sumModel
	wrong.Step = func(state string, _ []byte) (string, []byte) { return state, nil }
	log := &logKeeper{TB: t}

	adversary.Run(log, sc, sumWith(adversary.LinearizableWithin(wrong, 100))...)

	require.Contains(t, log.text, "left 1 of 1 histories undecided")
}
