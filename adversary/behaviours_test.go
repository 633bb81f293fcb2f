package adversary_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// onCommit returns a behaviour that passes each COMMIT to f, and sends all other messages unchanged.
func onCommit(f func(*adversary.Env, message.ReplicaID, *message.Commit)) func(*adversary.Env) adversary.Sender {
	return func(e *adversary.Env) adversary.Sender {
		return func(to message.ReplicaID, m message.Message) {
			if commit, ok := m.(*message.Commit); ok {
				f(e, to, commit)
			} else {
				e.Send(to, m)
			}
		}
	}
}

// onTraffic returns a behaviour that sends all messages unchanged, but may ignore and hold messages of others.
func onTraffic(ignores bool, hold clock.Duration) func(*adversary.Env) adversary.Sender {
	return func(e *adversary.Env) adversary.Sender {
		e.OnReceive(func(message.ReplicaID, message.Message) bool { return ignores })
		e.Watch(func(_, _ message.ReplicaID, _ message.Message) liar.Verdict { return liar.Verdict{Hold: hold} })
		return e.Send
	}
}

func TestSummarySaysWhetherABehaviourHasActed(t *testing.T) {
	longtest.Slow(t)
	for name, c := range map[string]struct {
		acts  bool
		begin func(*adversary.Env) adversary.Sender
	}{
		"looks on": {false, onTraffic(false, 0)},
		"ignores":  {true, onTraffic(true, 0)},
		"holds":    {true, onTraffic(false, clock.Millisecond)},
		"copies": {false, onCommit(func(e *adversary.Env, to message.ReplicaID, m *message.Commit) {
			e.Send(to, new(*m))
		})},
		"changes": {true, onCommit(func(e *adversary.Env, to message.ReplicaID, m *message.Commit) {
			other := *m
			other.Seq++
			e.Send(to, &other)
		})},
		"adds": {true, onCommit(func(e *adversary.Env, to message.ReplicaID, m *message.Commit) {
			e.Send(to, m)
			e.Send(to, m)
		})},
		"delays": {true, onCommit(func(e *adversary.Env, to message.ReplicaID, m *message.Commit) {
			e.After(clock.Millisecond, func() { e.Send(to, m) })
		})},
		"withholds": {true, onCommit(func(*adversary.Env, message.ReplicaID, *message.Commit) {})},
	} {
		t.Run(name, func(t *testing.T) {
			var summary string
			own := adversary.Liars(adversary.Behaviour{Name: "own", New: c.begin})

			found := adversary.Search(own, adversary.ForApp(func() *sum { return &sum{} }), adversary.Worlds(4), adversary.Decisions(5),
				adversary.OnPass(func(s string) { summary = s }))

			require.Nil(t, found)
			require.NotContains(t, summary, "(0 with a Byzantine replica)")
			if c.acts {
				require.Regexp(t, `\n +[1-4] in which the behaviour "own" changed, added, delayed or withheld a message$`, summary)
			} else {
				require.Contains(t, summary, `not tested: the behaviour "own", which never`)
			}
		})
	}
}
