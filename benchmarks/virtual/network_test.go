package virtual

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// machines returns so many machines without replicas, whose links carry 1 MB/s.
func machines(n int) *world {
	w := &world{now: clock.At(1), origin: clock.At(1), rng: rand.New(rand.NewPCG(1, 1))}
	for range n {
		w.replicas = append(w.replicas, &replica{w: w, in: line{w: w, perSecond: 1e6, incoming: true}, out: line{w: w, perSecond: 1e6}})
	}
	return w
}

func TestConnectionsShareLines(t *testing.T) {
	type transfer struct {
		from, to, megabytes int
		seconds             float64
	}
	for name, list := range map[string][]transfer{
		"both directions at once":          {{0, 1, 2, 2}, {1, 0, 2, 2}},
		"one sender":                       {{0, 1, 4, 6}, {0, 2, 2, 4}},
		"one receiver":                     {{1, 0, 4, 6}, {2, 0, 2, 4}},
		"a full receiver frees its sender": {{1, 0, 4, 16}, {2, 0, 4, 16}, {3, 0, 4, 16}, {4, 0, 4, 16}, {1, 2, 3, 4}},
	} {
		w, took := machines(5), make([]float64, len(list))
		for i, x := range list {
			arrived := func() { took[i] = w.since(w.now).Seconds() }
			newConnection(w.replicas[x.from], w.replicas[x.to]).out.put(frame{bytes: x.megabytes * 1e6, arrived: arrived})
		}

		w.rest(time.Minute)

		for i, x := range list {
			require.InEpsilon(t, x.seconds, took[i], 0.03, "%s: transfer %d", name, i)
		}
	}
}

// Votes overtake bulk data, and copies yield to it and replace each other (spec D2).
func TestOrderOnAConnection(t *testing.T) {
	w := machines(2)
	c := newConnection(w.replicas[0], w.replicas[1])
	var order []string
	named := func(name string, bytes int) frame {
		return frame{bytes: bytes, arrived: func() { order = append(order, name) }}
	}

	c.out.put(named("first", 1e5))
	c.out.putCopy(named("old copy", 100))
	c.out.putCopy(named("new copy", 200))
	c.out.put(named("second", 1e5))
	c.sendControl(named("vote", 100))
	w.rest(time.Minute)

	require.Equal(t, []string{"vote", "first", "second", "new copy"}, order)
}
