package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/rpc"
	"sync"
	"sync/atomic"
)

// ErrNotRunning reports that a replica cannot be crashed, stopped, paused or resumed, because it has no process.
var ErrNotRunning = errors.New("it is not running")

// host is the harness's end of the connection to an agent.
type host struct {
	facts
	destination string // for ssh; "" if the agent is in this process
	client      *rpc.Client
	close       func(keep bool) error

	program string
	files   []file      // of the replica's directory at the start
	routes  []string    // where this end dials each replica
	probed  []probe     // the last probe of each route; guarded by Cluster.shaping
	leaving atomic.Bool // the replica is expected to stop by itself
}

func (h *host) name() string { return cmp.Or(h.destination, "this machine") }

func serve(receiver any, conn io.ReadWriteCloser) {
	server := rpc.NewServer()
	_ = server.RegisterName("agent", receiver) // It fails only for a type without methods.
	server.ServeConn(conn)
}

// localHost calls an agent in this process as it would a remote one, so that all places run the same code.
func localHost(a *agent) *host {
	near, far := net.Pipe()
	go serve(a, far)
	return &host{client: rpc.NewClient(near), close: func(bool) error { return errors.Join(a.stop(), near.Close()) }}
}

// ask calls a method of an agent. If ctx ends first, the call may still take effect.
func ask[T any](ctx context.Context, h *host, method string, arg any) (zero T, err error) {
	result, done := new(T), make(chan error, 1)
	go func() { done <- h.client.Call("agent."+method, arg, result) }() // Even sending may block.
	select {
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	case err = <-done:
	}
	if _, answered := errors.AsType[rpc.ServerError](err); err != nil && !answered {
		return zero, fmt.Errorf("lost the agent on %s: %w", h.name(), err)
	}
	for _, known := range []error{ErrNotRunning, fs.ErrNotExist} {
		if errors.Is(err, rpc.ServerError(known.Error())) {
			return zero, known
		}
	}
	return *result, err
}

// inParallel calls f with each index below n.
func inParallel(n int, f func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = f(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
