package httpgateway

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const greedy, modest = "From: greedy", "From: modest"

func halved(cfg Config) Config {
	cfg.CallerPercent = 50
	cfg.Caller = func(r *http.Request) string { return r.Header.Get("From") }
	return cfg
}

func TestCallerHasAShareOfTheCalls(t *testing.T) {
	var log operatorLog
	simulate(t, halved(Config{CallsMax: 2, Logger: log.logger()}), func(t *testing.T, r *rig) {
		r.send(operations, "slow", greedy).fails(unknownOutcome)
		r.send(operations, "slow", greedy).fails(overShare)
		r.send(queries, "a", greedy).fails(overShare)
		require.Equal(t, 1, log.count("caller=greedy resource=calls"))

		waiting := r.send(operations, "slow", greedy)
		r.send(operations, "a", modest).gets("a")
		close(r.decided)
		waiting.gets("slow")
	})
}

func TestCallerHasAShareOfTheStreams(t *testing.T) {
	simulate(t, halved(Config{StreamsMax: 2}), func(t *testing.T, r *rig) {
		first := r.send(events, "", greedy)
		r.send(events, "", greedy).fails(overShare)
		inBrowser := r.send(events, "", greedy, "Accept: "+streamMedia).reply()
		require.Equal(t, http.StatusOK, inBrowser.res.StatusCode)
		require.Contains(t, inBrowser.body, overShare.Type)
		require.Equal(t, http.StatusOK, r.send(events, "", modest).header().StatusCode)

		first.Close()
		synctest.Wait()
		require.Equal(t, http.StatusOK, r.send(events, "", greedy).header().StatusCode)
	})
}

func TestCallerHasAShareOfTheKeys(t *testing.T) {
	simulate(t, halved(Config{KeyBytesMax: 10_000, KeyTTL: time.Minute}), func(t *testing.T, r *rig) {
		half := strings.Repeat("a", 4000)
		r.send(operations, half, greedy, "Idempotency-Key: 1").gets(half)
		r.send(operations, half, greedy, "Idempotency-Key: 2").fails(overShare)
		r.stop()

		r = start(t, r.g.cfg, nil)
		r.send(operations, half, greedy, "Idempotency-Key: 2").fails(overShare)
		r.send(operations, half, greedy, "Idempotency-Key: 1").gets(half)
		r.send(operations, half, modest, "Idempotency-Key: 1").gets(half) // as after a change of tokens
		require.Zero(t, r.submitted.Load())
		r.send(operations, "a", modest, "Idempotency-Key: 3").gets("a")

		time.Sleep(2 * time.Minute)
		r.send(operations, half, greedy, "Idempotency-Key: 2").gets(half)
	})
}

func TestBusyGatewayReturnsTheShare(t *testing.T) {
	simulate(t, halved(Config{CallsMax: 1}), func(_ *testing.T, r *rig) {
		r.send(operations, "slow", greedy).fails(unknownOutcome)
		r.send(operations, "a", modest).fails(busy)
		close(r.decided)
		r.send(operations, "a", modest).gets("a")
	})
}

func TestShareIsRoundedDown(t *testing.T) {
	for limit, want := range map[int64]int64{1: 1, 64: 16, 259: 64, 1 << 62: 1 << 60} {
		require.Equal(t, want, shareOf(limit, 25))
	}
}
