package largestate

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state/result"
)

// A single voter reaches a larger state than a cluster on the same machine. Compare the reports of two sizes to see
// which costs grow faster than the state.
func TestOneVoter(t *testing.T) {
	if *stateMiB == 0 {
		t.Skip("run make large-voter")
	}
	m := newMeter(t, "0")
	c := open(m, 1, 0)
	c.start(0)
	tenth := operations() / 10
	var before snapshots
	write := func(name string, round, part int) {
		m.step(name, func() { c.write(round, part*tenth, (part+1)*tenth) })
		after := c.snapshots()
		if n := after.count - before.count; n > 0 {
			t.Logf("%.0f snapshots took %.1f s each, and paused execution for %.3f s each; the newest has %d MiB",
				n, (after.seconds-before.seconds)/n, (after.pauses-before.pauses)/n, after.newestBytes>>20)
		}
		before = after
	}

	for part := range 10 {
		write(fmt.Sprintf("fill to %d%%", 10*(part+1)), 0, part)
	}
	write("overwrite 10%", 1, 0)

	m.step("kill and restart", func() {
		require.NoError(t, c.Kill(0))
		c.resume()
	})
	m.step("stop", func() { require.NoError(t, c.Stop(0)) })
	m.step("start", c.resume)
}

// resume starts the voter, and waits until it has executed a write and still has the last entry of the fill.
func (c *cluster) resume() {
	require.NoError(c.t, c.Start(0))
	cl := c.dial()
	defer cl.Close()
	_, err := result.Decode(cl.Do(c.ctx, operation(0, 1)))
	require.NoError(c.t, err)
	entry := operation(operations()/10*10-1, 0)[:*entryBytes]
	value, err := cl.Read(c.ctx, entry[:keyBytes])
	require.NoError(c.t, err)
	require.Equal(c.t, entry[keyBytes:], value)
}

// snapshots describes those that the voter has written since its start. The times are sums in seconds.
type snapshots struct {
	count, seconds, pauses float64
	newestBytes            int64
}

func (c *cluster) snapshots() snapshots {
	page, err := c.Admin(c.ctx, 0, http.MethodGet, "/metrics", nil)
	require.NoError(c.t, err)
	metric := func(name string) float64 {
		match := regexp.MustCompile(`\ntwothirds_snapshot_` + name + `\S* (\S+)`).FindSubmatch(page)
		require.NotNil(c.t, match, name)
		value, err := strconv.ParseFloat(string(match[1]), 64)
		require.NoError(c.t, err)
		return value
	}
	s := snapshots{count: metric("duration_seconds_count"), seconds: metric("duration_seconds_sum"), pauses: metric("pause_duration_seconds_sum")}
	files, err := filepath.Glob(c.file(0, "log/files/snapshot-"+strings.Repeat("?", 16)))
	require.NoError(c.t, err)
	if len(files) > 0 {
		info, err := os.Stat(files[len(files)-1])
		require.NoError(c.t, err)
		s.newestBytes = info.Size()
	}
	return s
}
