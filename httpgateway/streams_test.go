package httpgateway

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSourcesShareTheStreams(t *testing.T) {
	simulate(t, named(Config{StreamsMax: 5}), func(t *testing.T, r *rig) {
		var held []reader
		for range 5 {
			held = append(held, follow(t, r.send(events, "", greedy).header()).begins(cursor(0)))
		}
		r.send(events, "", greedy).fails(busy)

		for _, oldest := range held[:2] {
			follow(t, r.send(events, "", modest).header()).begins(cursor(0))
			require.False(t, oldest.lines.Scan())
			require.NoError(t, oldest.lines.Err())
		}

		r.send(events, "", modest).fails(busy)
		r.send(events, "", greedy).fails(busy)
		require.Equal(t, 5, r.g.stats().Streams)
	})
}

// A stream that is blocked in a write keeps its place, so the one that replaces it must wait.
func TestReplacementKeepsTheLimitOfStreams(t *testing.T) {
	simulate(t, named(Config{StreamsMax: 2, Timeout: time.Second}), func(t *testing.T, r *rig) {
		follow(t, r.send(events, "", greedy).header()).begins(cursor(0))
		r.events <- "unread"
		synctest.Wait()
		follow(t, r.send(events, "", greedy).header()).begins(cursor(0))

		r.send(events, "", modest).fails(busy)

		time.Sleep(patience)
		follow(t, r.send(events, "", modest).header()).begins(cursor(0))
	})
}

// A stream that is blocked in a long write delays only the long writes of its own source, and only for its turn.
func TestLongWritesOfASourceTakeTurns(t *testing.T) {
	long := strings.Repeat("x", shortWrite)
	for name, c := range map[string]struct {
		ofGreedy bool
		event    string
		wait     time.Duration
	}{
		"the same source": {true, long, turnMax},
		"a short write":   {true, "x", 0},
		"another source":  {false, long, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, named(Config{}), func(t *testing.T, r *rig) {
				for range cap(newTurns()) {
					follow(t, r.send(events, "", greedy).header()).begins(cursor(0))
					r.events <- long
					synctest.Wait()
				}
				source := modest
				if c.ofGreedy {
					source = greedy
				}
				reader := follow(t, r.send(events, "", source).header()).begins(cursor(0))
				began := time.Now()

				r.events <- c.event
				require.True(t, reader.lines.Scan())

				require.Equal(t, c.wait, time.Since(began))
			})
		})
	}
}
