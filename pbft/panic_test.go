package pbft_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
)

// A panic of the application is an error of one line, which every caller gets and which says where it was. The stack is
// in the log, once.
func TestPanicIsAnErrorOfOneLine(t *testing.T) {
	var (
		fail  atomic.Bool
		lines bytes.Buffer
	)
	inBubble(t, 4, func(cfg *pbft.Config) {
		withHook(func(string) {
			if fail.Load() {
				var accounts map[string]int
				accounts["ann"]++ //nolint:govet,staticcheck // that is the application's fault
			}
		})(cfg)
		if cfg.Self == 0 {
			cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil))
		}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "right")
		fail.Store(true)
		c.submit(1, "wrong")
		<-c.reps[0].Done()
		require.Regexp(t, `panic in block \d+: assignment to entry in nil map \(panic_test\.go:\d+\)\. Fix the application and restart.*$`, c.reps[0].Err().Error())
		require.Equal(t, c.reps[0].Err(), c.reps[0].Close())
		require.Equal(t, 1, strings.Count(lines.String(), "runtime/debug.Stack"))
	})
}
