package pbft_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// lines collects what a replica logs, without the times.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
	ask  func() // on each line, as a logger may
}

func (l *lines) Write(b []byte) (int, error) {
	if l.ask != nil {
		l.ask()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// about returns the lines that match, in order.
func (l *lines) about(pattern string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for line := range strings.Lines(l.text.String()) {
		if regexp.MustCompile(pattern).MatchString(line) {
			out = append(out, strings.TrimSpace(line))
		}
	}
	return out
}

// later lets time pass in a bubble, and all that is due then be done.
func later(d time.Duration) {
	synctest.Sleep(d)
}

// logged has each replica of a cluster write to lines of its own.
func logged(logs *[4]lines) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(&logs[cfg.Self], &slog.HandlerOptions{
			ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
				if a.Key == slog.TimeKey {
					return slog.Attr{}
				}
				return a
			},
		}))
	}
}

// What keeps a member away is said once by each of the others, however long it lasts, and once that it is over. Members
// that start within a second or two say nothing.
func TestMissingMemberIsSaidOnce(t *testing.T) {
	longtest.Slow(t)
	var logs [4]lines
	inBubble(t, 4, logged(&logs), func(t *testing.T, c *cluster) {
		for i := range 3 {
			c.start(i, true)
			later(time.Second)
		}
		later(5 * time.Minute)
		for i := range 3 {
			require.Equal(t, []string{fmt.Sprintf(`level=WARN msg="no connection to a peer" replica=%d peer=3 addr="" reason="no answer yet"`, i)}, logs[i].about("peer="))
			p := c.reps[i].Status().Peers[2]
			require.Equal(t, message.ReplicaID(3), p.Replica)
			require.False(t, p.Connected)
			require.EqualError(t, p.Wrong, "no answer yet")
		}
		c.start(3, true)
		later(time.Minute)
		for i := range 3 {
			require.Len(t, logs[i].about("peer="), 2)
			require.Regexp(t, `level=INFO msg="a problem with a peer is over" replica=\d peer=3 lasted=5m\ds`, logs[i].about("peer=")[1])
			require.NoError(t, c.reps[i].Status().Peers[2].Wrong)
		}
		require.Empty(t, logs[3].about("peer="), "it found all")
	})
}

// A member can have itself spoken of a few times, not as often as it likes.
func TestUnsteadyMemberIsSaidRarely(t *testing.T) {
	longtest.Slow(t)
	var logs [4]lines
	inBubble(t, 4, logged(&logs), func(t *testing.T, c *cluster) {
		c.startAll()
		for range 100 {
			c.cut(3)
			later(5 * time.Second)
			c.heal(3)
			later(5 * time.Second)
		}
		said := logs[0].about("peer=3")
		require.Equal(t, `level=WARN msg="no connection to a peer" replica=0 peer=3 addr="" reason=cut`, said[0])
		require.Less(t, len(said), 20)
		for i := range 100 {
			pbft.Report(c.reps[0], 2, fmt.Errorf("has another genesis: %d", i))
			later(2 * time.Second)
			pbft.Report(c.reps[0], 2, nil)
			later(3 * time.Second)
		}
		said = logs[0].about("peer=2")
		require.Equal(t, `level=WARN msg="a peer is connected but cannot take part" replica=0 peer=2 reason="has another genesis: 0"`, said[0])
		require.Less(t, len(said), 20)
	})
}

// What the engine finds wrong with a member whose link is up is said once, and shown until it is over.
func TestWrongMemberIsSaidOnce(t *testing.T) {
	longtest.Slow(t)
	var logs [4]lines
	inBubble(t, 4, logged(&logs), func(t *testing.T, c *cluster) {
		c.startAll()
		logs[0].ask = func() { c.reps[0].Status() }
		wrong := errors.New("has another genesis")
		for range 100 {
			pbft.Report(c.reps[0], 2, wrong)
			later(time.Second)
		}
		require.Equal(t, []string{`level=WARN msg="a peer is connected but cannot take part" replica=0 peer=2 reason="has another genesis"`}, logs[0].about("peer=2"))
		require.Equal(t, wrong, c.reps[0].Status().Peers[1].Wrong)
		require.True(t, c.reps[0].Status().Peers[1].Connected)
		pbft.Report(c.reps[0], 2, nil)
		later(time.Minute)
		require.Len(t, logs[0].about("peer=2"), 2)
		require.NoError(t, c.reps[0].Status().Peers[1].Wrong)
	})
}
