package main

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestFloodRow(t *testing.T) {
	h := harm{calm: tally{answered: 5000, longest: time.Second / 4}, flooded: tally{answered: 3000, longest: 7 * time.Second}, attacker: 900}
	var out strings.Builder

	printFlood(&out, options{length: 30 * time.Second}, "offers", h)

	require.Equal(t, strings.Fields("offers 500 0.25 s 20.0 % 7.00 s 30"), strings.Fields(out.String()))
}

func TestWaitIncludesRetriesAndUnansweredCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c callers
		refusals := 0
		refusing := func(context.Context, []byte) error {
			refusals--
			if refusals < 0 {
				return nil
			}
			return errors.New("busy")
		}

		refusals = 3
		c.call(t.Context(), refusing, nil)
		require.Equal(t, tally{answered: 1, longest: 3 * retryPause}, c.endPhase())

		refusals = 1000
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c.call(ctx, refusing, nil)
		require.Equal(t, tally{longest: time.Second}, c.endPhase())
	})
}

func TestAllFloods(t *testing.T) {
	longtest.Only(t)
	if runtime.GOOS != "linux" {
		t.Skip("the callers need several loopback addresses")
	}
	var out strings.Builder
	o := options{loads: allLoads, floods: "all", length: 300 * time.Millisecond, pause: time.Millisecond, pauses: 1, calls: 1, keep: 1 << 30}

	require.NoError(t, run(t.Context(), o, &out))

	for name := range floods {
		require.Contains(t, out.String(), "\n"+name+" ")
	}
}
