package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var (
	resize        = flag.Bool("resize", false, "run TestResize, which needs an otherwise idle machine")
	resizeLiar    = flag.String("resize.liar", "compose(equivocate,vote-twice)", "behaviour of the Byzantine member in TestResize")
	resizeTimeout = flag.Duration("resize.timeout", 500*time.Millisecond, "timeout_min in TestResize")
)

// The demo replaces the Byzantine replica. The logs of a founder, the new member and the removed one then verify, and
// the founder's evidence convicts the removed one (spec G7, G12).
func TestDemoReplacesTheCulprit(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many processes, which other tests cover under the race detector")
	}
	longtest.Slow(t)
	t.Setenv("TMPDIR", t.TempDir())
	out, errs, code := program(t, "demo", "--for", "1s", "--replace", "--keep", "--json")
	require.Zero(t, code, "%s\n%s", out, errs)
	var o outcome
	require.NoError(t, json.Unmarshal([]byte(out), &o))
	require.Equal(t, []int{1, 2, 3, 4}, o.Members)

	t.Chdir(filepath.Join(o.Folder, "net"))
	require.NoError(t, os.Remove("epochs.toml"))
	exported := ""
	for i := range 5 {
		dir := fmt.Sprintf("replica%d", i)
		require.Contains(t, runLog(t, []string{"verify", dir}), "is intact")
		if _, err := runEvidence(t, "export", dir, "--out", dir+".json"); err == nil {
			exported = dir + ".json"
		}
	}
	require.Contains(t, runLog(t, []string{"info", "replica4"}), "voters 1, 2, 3, 4\n")
	require.Contains(t, runLog(t, []string{"dump", "replica4", "--from", "1"}), "asks for epoch 2 with voters 1, 2, 3, 4; observer 0; signed by 0 1 2 3; step 2 of plan ")
	out, err := runEvidence(t, exported, "--genesis", "genesis.toml")
	require.NoError(t, err)
	require.Contains(t, out, "replica 0 signed")
}

// Processes go from 4 to 7, 10 and 4 voters by commands alone, under load and with a Byzantine member. Clients see no
// error, and each increment is executed once. The test prints the longest pause around each change:
//
//	go test ./cmd/twothirds -run TestResize -resize -v
func TestResize(t *testing.T) {
	if !*resize {
		t.Skip("measures pauses; pass -resize")
	}
	for name, byzantine := range map[string]int{"Byzantine backup": 3, "Byzantine primary": 0} {
		t.Run(name, func(t *testing.T) {
			c := start(t, &testCluster{replicas: 4, spare: 6, interval: 128, liar: *resizeLiar, liarAt: byzantine, timeout: *resizeTimeout})
			l := startLoad(c.redis, 4, 8)
			stop := sync.OnceFunc(l.stop)
			defer stop()
			for _, voters := range []int{7, 10, 4} {
				time.Sleep(2 * time.Second)
				args := strings.Fields("remove 2 4 5 6 7 8")
				if voters > 4 {
					args = []string{"add"}
					for range 3 {
						recruit, err := c.recruit()
						require.NoError(t, err)
						args = append(args, recruit...)
					}
				}
				require.NoError(t, c.member(t.Context(), args...))
				require.EqualValues(t, voters, c.validator().Members().Quorums().Total())
			}
			time.Sleep(2 * time.Second)
			stop()
			logPauses(t, c, l)
			require.Empty(t, l.errors())
			requireCounters(t, c, l, 4, 8)
			reports, err := c.settle(t.Context(), time.Minute)
			require.NoError(t, err)
			for i := range reports {
				for culprit := range c.convicted(&reports[i]) {
					require.Equal(t, byzantine, culprit)
				}
			}
			for i := range c.procs {
				c.kill(i)
				dir := filepath.Join(c.conf.out, fmt.Sprint("replica", i))
				verdict := runLog(t, []string{"verify", dir})
				if i != byzantine {
					require.Contains(t, verdict, "is intact", dir)
				} else if !strings.Contains(verdict, "is intact") { // its engine stops if it meets a vote that the behaviour has forged (spec R6)
					t.Logf("the Byzantine member has stopped, and was silent from then on:\n%s%s", runLog(t, []string{"info", dir}), verdict)
				}
			}
		})
	}
}

// requireCounters checks that the store has exactly the increments that a stopped load has seen acknowledged.
func requireCounters(t *testing.T, c *testCluster, l *load, conns int, pipeline uint64) {
	conn, err := dialRedis(c.redis, 5*time.Second)
	require.NoError(t, err)
	defer conn.close()
	var sum uint64
	for i := range conns {
		text, err := conn.do("GET", fmt.Sprint("counter:", i))
		require.NoError(t, err)
		n, err := strconv.ParseUint(text, 10, 64)
		require.NoError(t, err)
		sum += n
	}
	require.Equal(t, l.done.Load(), sum*pipeline)
	t.Logf("%d operations were acknowledged, none was lost, and none failed", l.done.Load())
}

// logPauses assigns each pause of the load to the nearest beginning of an epoch, and prints the longest of each.
func logPauses(t *testing.T, c *testCluster, l *load) {
	output, err := os.ReadFile(filepath.Join(c.conf.out, fmt.Sprint("replica", contact), "output.log"))
	require.NoError(t, err)
	var began []time.Time
	var views []int
	for _, m := range regexp.MustCompile(`time=(\S+) \S+ msg="(epoch began|view \w+)".*? (?:epoch|view)=(\d+)`).FindAllStringSubmatch(string(output), -1) {
		at, err := time.Parse(time.RFC3339Nano, m[1])
		require.NoError(t, err)
		if m[2] == "epoch began" {
			began, views = append(began, at), append(views, 0)
		} else if len(views) > 0 && m[2] != "view left" {
			views[len(views)-1], _ = strconv.Atoi(m[3])
		}
	}
	history := c.validator().Epochs()
	require.Len(t, began, int(history.Epoch()))
	longest := make([]time.Duration, len(began))
	for _, p := range l.pauses {
		distance := func(at time.Time) time.Duration { return max(at.Sub(p.end), p.end.Add(-p.length).Sub(at)) }
		i := slices.Index(began, slices.MinFunc(began, func(a, b time.Time) int { return int(distance(a) - distance(b)) }))
		longest[i] = max(longest[i], p.length)
	}
	for i, pause := range longest {
		members := history.Through(message.Epoch(i + 1)).Members()
		t.Logf("epoch %d: %2d voters, %2d members; first primary Byzantine: %-5v last view %d; longest pause %v (%.2f of timeout_min)", i+1,
			members.Quorums().Total(), members.Len(), int(members.Primary(0)) == c.liarAt, views[i], pause.Round(time.Millisecond), pause.Seconds()/c.conf.timeout.Seconds())
	}
}
