package search

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/score"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Serve answers the requests of a Pool for one strategy. It returns when in ends, even during a run, so that a worker
// that hangs does not outlive its parent.
func Serve(in io.Reader, out io.Writer, s score.Strategy) {
	requests := make(chan Request)
	defer close(requests)
	go func() {
		search := s.Start()
		for r := range requests {
			_ = json.NewEncoder(out).Encode(perform(r, s, search)) // this fails only if the parent is gone
		}
	}()
	decoder := json.NewDecoder(in)
	for {
		var r Request
		if decoder.Decode(&r) != nil {
			return
		}
		requests <- r
	}
}

// perform measures a strategy whose only run is the requested one.
func perform(r Request, s score.Strategy, search score.Search) (out Outcome) {
	only := func(uint64) *sim.Result {
		bug.Set(r.Bugs...)
		result := search(r.Index)
		out.Reached = bug.Reached()
		if result != nil {
			out.Hash = result.Hash
		}
		return result
	}
	s.Start = func() score.Search { return only }
	name := score.Clean
	if len(r.Bugs) == 1 {
		name = r.Bugs[0]
	}
	out.Cell = score.Play(name, s, score.Budget{Worlds: 1, Shrink: r.Shrink})
	return out
}

// Pool performs runs in worker processes, because a bug is enabled for a whole process, and may hang or crash it.
type Pool struct {
	command func() *exec.Cmd
	idle    chan *worker
}

// NewPool returns a pool of at most size processes, which it starts on demand. The command must call Serve.
func NewPool(size int, command func() *exec.Cmd) *Pool {
	p := &Pool{command: command, idle: make(chan *worker, size)}
	for range size {
		p.idle <- &worker{}
	}
	return p
}

// Play performs a run. If its process dies or times out, the run fails with the invariant "crash" or "hang", and the
// next run gets a new process. Play is safe for concurrent use.
func (p *Pool) Play(ctx context.Context, r Request) (Outcome, error) {
	w := <-p.idle
	defer func() { p.idle <- w }()
	if err := ctx.Err(); err != nil {
		return Outcome{}, err
	}
	if w.cmd == nil {
		if err := w.start(p.command()); err != nil {
			return Outcome{}, fmt.Errorf("start a worker process: %w", err)
		}
	}
	out := w.play(ctx, r)
	return out, ctx.Err()
}

// Close ends the processes.
func (p *Pool) Close() {
	for range cap(p.idle) {
		if w := <-p.idle; w.cmd != nil {
			w.stop()
		}
	}
}

// worker is the parent's end of a process that calls Serve.
type worker struct {
	cmd      *exec.Cmd // nil if no process is running
	requests *json.Encoder
	outcomes *json.Decoder
	stderr   bytes.Buffer
}

func (w *worker) start(cmd *exec.Cmd) error {
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	*w = worker{requests: json.NewEncoder(in), outcomes: json.NewDecoder(out)}
	cmd.Stderr = &w.stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	w.cmd = cmd
	return nil
}

func (w *worker) play(ctx context.Context, r Request) (out Outcome) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	process := w.cmd.Process
	disarm := context.AfterFunc(ctx, func() { _ = process.Kill() })
	err := w.requests.Encode(r)
	if err == nil {
		err = w.outcomes.Decode(&out)
	}
	oracle := "crash"
	if !disarm() {
		oracle = "hang"
	} else if err == nil {
		return out
	}
	return Outcome{Cell: score.Cell{Killed: true, Worlds: 1, Oracle: oracle, What: w.stop()}}
}

// stop ends the process, and returns its exit status and the first line of its error output.
func (w *worker) stop() string {
	_ = w.cmd.Process.Kill() // it may have exited
	err := w.cmd.Wait()
	w.cmd = nil
	line, _, _ := strings.Cut(w.stderr.String(), "\n")
	return fmt.Sprintf("%v: %s", err, line)
}
