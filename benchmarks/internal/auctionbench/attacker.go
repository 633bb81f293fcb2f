package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"path/filepath"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/workload"
)

// The attacker is this program in a process of its own, so that it has its own quota and takes no time from the correct
// callers. It writes the number of its completed calls as a line: once when it is ready, and then for each line that it
// reads. The first line that it reads also begins the flood, which lasts until the process is killed.

// attackerUsers are so many that none has more envelopes in flight than its window of nonces allows.
const attackerUsers = 2000

// attacker is the party that floods.
type attacker struct {
	clients   []*client.Client
	web       web
	offer     workload.Lines
	completed atomic.Uint64 // reads, hang-ups or events
	submits   atomic.Bool   // it sends operations instead
}

// total takes the number of operations from the client, because one call of DoAll can outlast the flood.
func (a *attacker) total() uint64 {
	if a.submits.Load() {
		return a.clients[0].Status().Stats.Done
	}
	return a.completed.Load()
}

// runAttacker is the main function of the attacker's process.
func runAttacker(ctx context.Context, f flood, genesis, url string, in io.Reader, out io.Writer) error {
	sellers, err := workload.NewUsers(deployment, attackerUsers)
	if err != nil {
		return err
	}
	a := &attacker{web: newWeb(url, attackerHost), offer: sellers.Operations(always(`{"title":"{n}"}`))}
	for range f.keys {
		c, err := dial(ctx, genesis)
		if err != nil {
			return err
		}
		a.clients = append(a.clients, c)
	}
	fmt.Fprintln(out, 0)
	lines := bufio.NewScanner(in)
	for begun := false; lines.Scan(); begun = true {
		if !begun {
			a.begin(ctx, f)
		}
		fmt.Fprintln(out, a.total())
	}
	return lines.Err()
}

// begin starts the loops of a flood. An attacker repeats a failed call at once, so the errors are of no interest.
func (a *attacker) begin(ctx context.Context, f flood) {
	for i := range f.loops {
		go func() {
			for ctx.Err() == nil {
				_ = f.send(a, ctx, i)
			}
		}()
	}
}

// dial returns a client with a new key, whose session is open.
func dial(ctx context.Context, genesis string) (*client.Client, error) {
	c, err := twothirds.Dial(genesis, client.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	if _, err := c.Do(ctx, nil); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// attack is the benchmark's end of the attacker's process.
type attack struct {
	*harness.Process

	in  io.Writer
	out io.Reader
}

// startAttacker returns when the attacker is ready to flood.
func (s *service) startAttacker(name string) (*attack, error) {
	cmd := exec.Command(filepath.Join(s.programs, "auctionbench"), "-attack", name, s.cluster.Genesis(), s.web.url)
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{
		Output: filepath.Join(s.cluster.Dirs()[0], "attacker.out"),
		Quota:  s.quota,
		Exited: func(why error) { s.abort(fmt.Errorf("the attacker stopped: %w", why)) },
	})
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Fscanln(out, new(uint64)); err != nil {
		return nil, errors.Join(err, p.Wait())
	}
	return &attack{Process: p, in: in, out: out}, nil
}

// completed returns the number of the attacker's completed calls. The first call begins the flood.
func (a *attack) completed() (count uint64, _ error) {
	if _, err := fmt.Fprintln(a.in); err != nil {
		return 0, err
	}
	_, err := fmt.Fscanln(a.out, &count)
	return count, err
}
