package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// collector is a reader of standard error that takes one line for each element of turns, or all once that is closed.
type collector struct {
	turns chan struct{}
	mu    sync.Mutex
	lines []string
}

func newCollector() *collector { return &collector{turns: make(chan struct{})} }

func (c *collector) Write(line []byte) (int, error) {
	<-c.turns
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines = append(c.lines, string(line))
	return len(line), nil
}

func (c *collector) read() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lines
}

func (c *collector) queue() *logQueue {
	return &logQueue{out: c, direct: slog.New(slog.NewTextHandler(c, nil))}
}

const (
	lineBytes  = 1 << 10
	linesToFit = queuedMax / lineBytes
)

// burst writes numbered lines, and returns them.
func burst(q *logQueue, count int) (lines []string) {
	for i := range count {
		line := fmt.Sprintf("%*d\n", lineBytes-1, i)
		fmt.Fprint(q, line)
		lines = append(lines, line)
	}
	return lines
}

func TestReaderThatKeepsUpLosesNoLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCollector()
		q := c.queue()
		time.AfterFunc(burstPatience/2, func() { close(c.turns) }) // by then the queue is full

		written := burst(q, 4*linesToFit)
		q.finish()

		require.Len(t, c.read(), len(written))
		require.Equal(t, written, c.read())
		require.Empty(t, q.problem())
	})
}

// log.Fatal and a panic end the process without a call of finish.
func TestLineIsWrittenBeforeWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCollector()
		time.AfterFunc(time.Millisecond, func() { close(c.turns) })

		written := burst(c.queue(), 2)

		assert.Equal(t, written, c.read())
		time.Sleep(time.Millisecond)
	})
}

func TestUnreadLinesAreDroppedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCollector()
		q := c.queue()
		burst(q, 1)
		time.Sleep(blockedAfter)
		require.Contains(t, q.problem(), " 0 were dropped")

		tooLate := time.After(2 * burstPatience)
		written := burst(q, 4*linesToFit)

		select {
		case <-tooLate:
			t.Error("the writer has waited more than once")
		default:
		}
		require.LessOrEqual(t, q.size, queuedMax+lineBytes)
		problem := q.problem()

		close(c.turns)
		synctest.Wait()

		notice, kept := c.read()[1], c.read()[2:]
		dropped := len(written) - len(kept)
		require.Equal(t, written[dropped:], kept, "the newest lines")
		require.Contains(t, notice, fmt.Sprintf(" lines=%d\n", dropped))
		require.Contains(t, problem, fmt.Sprintf(" %d were dropped", dropped))
		require.Empty(t, q.problem())
	})
}

// The queued lines and the final error share one wait.
func TestExitWaitsBrieflyForTheLog(t *testing.T) {
	for pause, want := range map[time.Duration]int{exitPatience / 4: 3, exitPatience * 2 / 5: 2, 2 * exitPatience: 0} {
		synctest.Test(t, func(t *testing.T) {
			c := newCollector()
			q := c.queue()
			var reader sync.WaitGroup
			defer reader.Wait()
			reader.Go(func() {
				for range 3 {
					time.Sleep(pause)
					c.turns <- struct{}{}
				}
			})
			burst(q, 2)

			q.finish()
			fmt.Fprintln(q, "the final error")

			require.Len(t, c.read(), want, "with a pause of %v", pause)
		})
	}
}

// Nobody reads the log from the start. The replica still serves, lists the problem, and stops with an error to print.
func TestReplicaOutlastsItsUnreadLog(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	file, err := DevelopmentCluster("dev", new(nodeFlags).writeDevelopmentCluster)
	require.NoError(t, err)
	settings, err := os.ReadFile(file)
	require.NoError(t, err)
	settings = regexp.MustCompile(`(?m)^admin = .*`).ReplaceAll(settings, []byte("admin = '127.0.0.1:0'"))
	require.NoError(t, os.WriteFile(file, settings, 0o600))

	started := make(chan *pbft.Replica, 1)
	program := Program{
		Open: func(string) (pbft.Config, error) {
			slog.Info("the application logs too")
			return pbft.Config{Application: &closer{err: errors.New("cannot close")}}, nil
		},
		Started: []func(*pbft.Replica, pbft.Application){func(r *pbft.Replica, _ pbft.Application) { started <- r }},
	}
	stderr := newCollector()
	defer close(stderr.turns)
	defer log.SetOutput(log.Writer())
	log.SetOutput(stderr)
	root := program.Command("app", new(flag.FlagSet))
	root.SetOut(new(strings.Builder))
	root.SetErr(stderr)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	status := make(chan int, 1)
	go func() { status <- Run(ctx, root, []string{"--config", file}) }()

	require.Eventually(t, func() bool { return len(started) > 0 }, time.Minute, time.Millisecond)
	r := <-started
	require.Eventually(t, func() bool { return strings.Contains(fmt.Sprint(r.Status().Problems), "{logging ") }, time.Minute, 10*time.Millisecond)
	_, err = r.Submit(ctx, []byte("note"))
	require.NoError(t, err)

	stop()
	require.Eventually(t, func() bool { return len(status) > 0 }, time.Minute, time.Millisecond)
	require.Equal(t, ExitFailed, <-status)
}
