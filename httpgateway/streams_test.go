package httpgateway

import (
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
