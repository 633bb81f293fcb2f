package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// An agent is called once in every heartbeat, and ends its run when it has heard nothing for a lease.
const heartbeat, lease = 10 * time.Second, 5 * time.Minute

// remoteAgent is an agent that has a workspace and a relay of its own.
type remoteAgent struct {
	*agent
	closing sync.Once
}

func (a *remoteAgent) Close(keep bool, _ *none) (err error) {
	a.closing.Do(func() { err = errors.Join(a.stop(), a.carrier.Close(), a.space.close(keep)) })
	return err
}

// Join records the name of the run's workspace on the harness's machine.
func (a *remoteAgent) Join(run string, _ *none) error {
	return os.WriteFile(filepath.Join(a.space.dir, ownerName), []byte(run), 0o600)
}

// Sweep removes the workspaces of killed agents, and those that have joined one of the killed runs.
func (a *remoteAgent) Sweep(killed []string, removed *[]string) (err error) {
	parent := filepath.Dir(a.space.dir)
	failed := abandonParts(a.ctx, parent, killed)
	*removed, err = sweep(parent)
	return errors.Join(failed, err)
}

// leasedInput is standard input. It fires a timer when the input ends, and postpones the timer while data arrives.
type leasedInput struct{ *time.Timer }

func (l leasedInput) Read(b []byte) (int, error) {
	n, err := os.Stdin.Read(b)
	l.Reset(lease)
	if err != nil {
		l.Reset(0)
	}
	return n, err
}

// ServeAgent is what a program must call when it is started with the arguments "agent DIR". It serves the harness on
// the standard streams. When these or ctx end, it removes its processes and mounts. Only the harness knows whether a
// run has failed, so the data of a replica that has run stays in dir unless the harness has said otherwise.
func ServeAgent(ctx context.Context, dir string) error {
	_, err := interrupt.Run(ctx, func(ctx context.Context) error { return serveAgent(ctx, dir) })
	return err
}

func serveAgent(ctx context.Context, dir string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	space, err := claim(dir)
	if err != nil {
		return err
	}
	a := &remoteAgent{agent: newAgent(space, network.NewRelay())}
	fmt.Println(greeting)
	go serve(a, duplex{leasedInput{time.AfterFunc(lease, stop)}, os.Stdout})
	<-ctx.Done()
	a.mu.Lock()
	started := a.process != nil
	a.mu.Unlock()
	return a.Close(started, nil)
}
