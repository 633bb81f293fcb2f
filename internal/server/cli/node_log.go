package cli

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	queuedMax     = 1 << 20                // bytes of lines, beyond which the oldest are dropped until half as many are left
	linePatience  = 50 * time.Millisecond  // how long writers wait for their lines, from when the queue was last empty
	burstPatience = 250 * time.Millisecond // how long a full queue waits for its reader before it drops lines
	blockedAfter  = 3 * time.Second        // a write that takes this long is a problem
	exitPatience  = 2 * time.Second        // how long the process waits for the remaining lines
)

// logQueue stands between a replica and its standard error, because the protocol loop logs and must not block.
//
// A goroutine writes the queued lines in order. Until the reader falls behind, Write waits for its line, because the
// process may end next, as in log.Fatal. A burst can fill the queue although the reader keeps up, so Write then
// waits briefly. If that does not help, it drops the oldest lines, because the newest say why a replica has stopped.
// It does not wait again until the reader has taken a line. A line with the count marks each gap.
type logQueue struct {
	out    io.Writer
	direct *slog.Logger // writes to out

	mu       sync.Mutex
	lines    [][]byte
	size     int           // the bytes in lines
	gap      int           // lines that were dropped directly before lines[0]
	dropped  int           // lines that were dropped since the queue was last empty
	writing  time.Time     // when the current write began, or zero
	emptied  chan struct{} // closed when all lines are written; nil if they are
	deadline time.Time     // until when Write waits for its line
}

// Write queues one line. It never fails.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size > queuedMax {
		q.makeRoom()
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.size += len(line)
	if q.emptied == nil {
		q.emptied = make(chan struct{})
		q.deadline = time.Now().Add(max(linePatience, time.Until(q.deadline)))
		go q.forward()
	}
	q.wait(time.Until(q.deadline))
	return len(line), nil
}

func (q *logQueue) makeRoom() {
	if q.gap == 0 {
		q.wait(burstPatience)
	}
	for q.size > queuedMax/2 {
		q.pop()
		q.gap++
		q.dropped++
	}
}

func (q *logQueue) pop() []byte {
	line := q.lines[0]
	q.lines[0] = nil
	q.lines = q.lines[1:]
	q.size -= len(line)
	return line
}

// wait releases mu until all lines are written, but at most for d.
func (q *logQueue) wait(d time.Duration) {
	emptied := q.emptied
	if emptied == nil || d <= 0 {
		return
	}
	q.mu.Unlock()
	defer q.mu.Lock()
	select {
	case <-emptied:
	case <-time.After(d):
	}
}

// forward writes lines until there are none.
func (q *logQueue) forward() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 {
		line, gap := q.pop(), q.gap
		q.gap, q.writing = 0, time.Now()
		q.mu.Unlock()
		if gap > 0 {
			q.direct.Error("log lines were dropped, because standard error was not read in time", "lines", gap)
		}
		_, _ = q.out.Write(line) // package interrupt stops the process if the reader has gone
		q.mu.Lock()
	}
	close(q.emptied)
	q.emptied, q.writing, q.dropped = nil, time.Time{}, 0
}

// finish waits for the queued lines. Later writes, such as the command's error, share the same exitPatience.
func (q *logQueue) finish() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.deadline = time.Now().Add(exitPatience)
	q.wait(exitPatience)
}

// problem describes a reader that is blocked or too slow, or returns "".
func (q *logQueue) problem() string {
	q.mu.Lock()
	defer q.mu.Unlock()
	blocked := !q.writing.IsZero() && time.Since(q.writing) >= blockedAfter
	if !blocked && q.dropped == 0 {
		return ""
	}
	return fmt.Sprintf("standard error is not read in time, so log lines are delayed and %d were dropped; check the program that collects them", q.dropped)
}
