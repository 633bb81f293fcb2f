package overview

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/pbft/wire/wiretest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

func key(i int) transport.Peer { return transport.Peer{byte(i + 1)} }

func newCluster(t require.TestingT, n int) *setup.Cluster {
	c := &setup.Cluster{Genesis: message.Genesis{Name: "test", Interval: 16}, Members: map[transport.Peer]string{}}
	for i := range n {
		c.Genesis.Members = append(c.Genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key(i), Power: 1})
		c.Members[key(i)] = "host:1"
	}
	var err error
	c.Epochs, err = c.Genesis.Epochs(crypto.Ed25519{}, nil)
	require.NoError(t, err)
	return c
}

// Whatever f members answer, the correct ones stay healthy, and the margin changes by at most f (spec S4).
func TestFaultyMembersMoveOnlyTheirOwnShare(t *testing.T) {
	const n, f = 7, 2
	cluster := newCluster(t, n)
	rapid.Check(t, func(t *rapid.T) {
		down := rapid.IntRange(0, f).Draw(t, "down")
		honest := message.Health{View: 3, Target: 3, Decided: 100, Executed: 100, Margin: int64(f - down)}
		forged := func() *message.Health {
			h := wiretest.Of(message.KindHealth).Draw(t, "health").(*message.Health)
			if rapid.Bool().Draw(t, "plausible") {
				return &message.Health{View: h.View, Target: h.View, Executed: h.Executed, Margin: h.Margin, Level: h.Level, Program: h.Program}
			}
			return h
		}
		seen, shared := map[transport.Peer]*Observation{}, forged()
		for i := range n - down {
			o := &Observation{Connected: true, KnowsEpochs: true, Health: &honest, Earlier: &honest}
			if i < f {
				o.Health, o.Earlier = shared, shared
				o.Again = rapid.Uint64Max(2).Draw(t, "again")
				if rapid.Bool().Draw(t, "alone") {
					o.Health, o.Earlier = forged(), forged()
				}
			}
			seen[key(i)] = o
		}
		got := Judge(cluster, seen)
		for _, m := range got.Members[f : n-down] {
			require.Equal(t, stateHealthy, m.State, m.Reason)
		}
		require.EqualValues(t, 100, got.Executed)
		require.EqualValues(t, 3, *got.Primary)
		require.LessOrEqual(t, got.Margin, honest.Margin)
		require.GreaterOrEqual(t, got.Margin, honest.Margin-f)
		require.True(t, down == 0 || got.Verdict != Healthy)
		text, err := json.Marshal(got)
		require.NoError(t, err)
		require.NotRegexp(t, `[^ -~]|[^\\]\\(u00[01]|[nrt])`, string(text))
	})
}

// A member with a slow application still votes, so the cluster has a quorum however many of them there are.
func TestSlowApplicationsKeepTheQuorum(t *testing.T) {
	cluster := newCluster(t, 4)
	for slow := 1; slow <= 3; slow++ {
		seen := map[transport.Peer]*Observation{}
		for i := range 4 {
			at := func(decided message.Seq) *message.Health {
				h := &message.Health{Margin: 1, Decided: decided, Executed: decided}
				if i < slow {
					h.Executed -= 20
				}
				return h
			}
			seen[key(i)] = &Observation{Connected: true, KnowsEpochs: true, Earlier: at(100), Health: at(105)}
		}
		got := Judge(cluster, seen)
		assert.EqualValues(t, 1, got.Margin, "%d are slow", slow)
		assert.Equal(t, stateHealthy, got.Members[3].State, "%d are slow", slow)
		if slow < 3 { // otherwise too few are ahead to confirm it
			assert.Equal(t, stateDegraded, got.Members[0].State)
		}
	}
}

// replica returns the answer to a message, or nil.
type replica func(message.Message) message.Message

// current is a correct replica whose application has executed the given block.
func current(cluster *setup.Cluster, executed func() message.Seq) replica {
	hello := greeting(cluster)
	return func(m message.Message) message.Message {
		switch m := m.(type) {
		case *message.FetchEpoch:
			return &message.EpochStatus{Answer: true}
		case *message.FetchHealth:
			return &message.Health{Nonce: m.Nonce, Margin: 1, Decided: executed(), Executed: executed()}
		}
		return hello(m)
	}
}

// greeting is a replica that answers only HELLO.
func greeting(cluster *setup.Cluster) replica {
	id := cluster.Epochs.Cluster() // read now, because Ask changes the cluster
	return func(m message.Message) message.Message {
		if h, ok := m.(*message.Hello); ok && h.Cluster != id {
			return &message.Hello{Cluster: id}
		}
		return nil
	}
}

// ask runs Ask against replicas, and returns the verdict, their states and the virtual time that it took.
func ask(t *testing.T, cluster *setup.Cluster, replicas ...replica) (Verdict, []State, time.Duration) {
	network := memory.NewNetwork()
	for i, answer := range replicas {
		var e *memory.Endpoint
		joined := make(chan struct{})
		e, err := network.Join(key(i), transport.Config{Handler: func(from transport.Peer, frame []byte) {
			<-joined
			m, _ := wire.Decode(frame)
			if frame, err := wire.Append(nil, answer(m)); err == nil {
				e.Send(from, transport.Frame{Data: frame})
			}
		}})
		require.NoError(t, err)
		close(joined)
		t.Cleanup(func() { e.Close() })
	}
	began := time.Now()
	got, err := Ask(t.Context(), cluster, func(cfg transport.Config) (setup.Endpoint, error) { return network.JoinClient(key(99), cfg) }, 3*time.Second)
	require.NoError(t, err)
	var states []State
	for _, m := range got.Members {
		states = append(states, m.State)
	}
	return got.Verdict, states, time.Since(began)
}

func TestAsk(t *testing.T) {
	cluster := newCluster(t, 4)
	idle := current(cluster, func() message.Seq { return 5 })
	behind := func(d time.Duration) replica { // it executes a block in each millisecond
		return current(cluster, func() message.Seq { return message.Seq(time.Now().Add(-d).UnixMilli()) })
	}
	replaying := func(m message.Message) message.Message {
		if _, ok := m.(*message.FetchHealth); ok {
			m = &message.FetchHealth{Nonce: 77}
		}
		return idle(m)
	}
	troubled := func(bits uint32) replica {
		return func(m message.Message) message.Message {
			answer := idle(m)
			if q, ok := m.(*message.FetchHealth); ok && q.Problems {
				answer.(*message.Health).Problems = bits
			}
			return answer
		}
	}
	silent := func(message.Message) message.Message { return nil }
	for name, c := range map[string]struct {
		others, last replica
		verdict      Verdict
		state        State
		took         time.Duration
	}{
		"idle":            {idle, idle, Healthy, stateHealthy, 0},
		"slightly behind": {behind(0), behind(900 * time.Millisecond), Healthy, stateHealthy, pause},
		"lagging":         {behind(0), behind(2 * time.Second), Degraded, stateLagging, pause},
		"problem":         {idle, troubled(1), Degraded, stateDegraded, pause},
		"blame":           {troubled(1 << measure.ProblemPeerClock), idle, Degraded, stateHealthy, pause},
		"unknown problem": {idle, troubled(1 << 31), Degraded, stateDegraded, pause},
		"only greets":     {idle, greeting(cluster), Degraded, stateUnresponsive, 3*time.Second + pause},
		"silent":          {idle, silent, Degraded, stateUnresponsive, 3*time.Second + pause},
		"wrong nonce":     {idle, replaying, Degraded, stateUnresponsive, 3*time.Second + pause},
		"other genesis":   {idle, current(newCluster(t, 5), func() message.Seq { return 5 }), Degraded, stateRefused, pause},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				verdict, states, took := ask(t, cluster, c.others, c.others, c.others, c.last)
				assert.Equal(t, c.verdict, verdict)
				assert.Equal(t, append(slices.Repeat([]State{stateHealthy}, 3), c.state), states)
				assert.Equal(t, c.took, took)
			})
		})
	}
}

// Each FETCH-HEALTH asks for all that a replica can tell (spec S4, S6, S7).
func TestAskWantsTheWholeHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, 4)
		idle := current(cluster, func() message.Seq { return 5 })
		questions := make(chan message.FetchHealth, 100)
		recording := func(m message.Message) message.Message {
			if q, ok := m.(*message.FetchHealth); ok {
				questions <- *q
			}
			return idle(m)
		}

		ask(t, cluster, idle, idle, idle, recording)
		synctest.Wait()

		require.NotEmpty(t, questions)
		for range len(questions) { // a link that comes up has the question repeated
			require.Equal(t, message.FetchHealth{Nonce: 1, Problems: true, Mute: true, Waits: true}, <-questions)
		}
	})
}

// A view change that ends within a second does not make a cluster degraded (spec S4, T8).
func TestAskDuringAHandover(t *testing.T) {
	cluster := newCluster(t, 4)
	before, during, after := message.Health{}, message.Health{Target: 1}, message.Health{View: 1, Target: 1}
	type rounds []message.Health
	playing := func(answers rounds, lead message.Seq) replica {
		return func(m message.Message) message.Message {
			question, ok := m.(*message.FetchHealth)
			if !ok {
				return nil
			}
			h := answers[question.Nonce-1]
			h.Nonce, h.Margin = question.Nonce, 1
			h.Decided = 10*message.Seq(question.Nonce) + lead
			h.Executed = h.Decided
			return &h
		}
	}
	for name, c := range map[string]struct {
		others, last rounds
		verdict      Verdict
	}{
		"between the rounds": {rounds{before, after}, rounds{before, after}, Healthy},
		"all are changing":   {rounds{before, during, after}, rounds{before, during, after}, Healthy},
		"one answers early":  {rounds{before, after, after}, rounds{before, before, after}, Healthy},
		"it does not end":    {rounds{before, during, during}, rounds{before, during, during}, Degraded},
		"it began earlier":   {rounds{during, during}, rounds{during, during}, Degraded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				other := playing(c.others, 0)
				verdict, _, _ := ask(t, cluster, other, other, other, playing(c.last, 1))
				assert.Equal(t, c.verdict, verdict)
			})
		})
	}
}
