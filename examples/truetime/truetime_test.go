package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Runs the program in virtual time. Timestamps respect causality if each writer waits until its timestamp has passed.
// They do not without that wait, nor if they come from the cluster's agreed time (spec T7).
func TestStory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		require.NoError(t, run(t.Context(), &out))
		require.Contains(t, out.String(), "clients send no more requests\n  2.1 s  the lamp is sold to bob for 30\n", out.String())
		require.Contains(t, out.String(), "ann bids 40: refused: the lamp is sold to bob for 30")
		require.Contains(t, out.String(), "at once:         wrong 10 of 10")
		require.Contains(t, out.String(), "(clock.CommitWait):  wrong  0 of 10")
		require.Contains(t, out.String(), "had agreed:          wrong 10 of 10")
	})
}

// The auction house under the adversary. Clients sell and bid, and members report their clocks.
func TestHouse(t *testing.T) {
	longtest.Slow(t)
	trade := func(src adversary.Source) []byte {
		item, when := src.Draw("item", 5), 1+src.Draw("time", 100)
		if src.Draw("verb", 2) == 0 {
			return fmt.Appendf(nil, "sell %d %d", item, when*1e9)
		}
		return fmt.Appendf(nil, "bid %d ann %d %d", item, src.Draw("price", 50), when*1e9)
	}
	reading := func(src adversary.Source, _ int) []byte {
		return agreed.Reading(time.Unix(1+int64(src.Draw("time", 100)), 0))
	}
	adversary.Check(t, adversary.ForGenesis(newHouse), adversary.Workload(trade), adversary.MemberWorkload(reading),
		adversary.Worlds(50))
}
