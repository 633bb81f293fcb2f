package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// host owns the processes and files of a run. All files are in the harness's directory, where `twothirds clean` finds
// them if this program is killed.
type host struct {
	cluster *harness.Cluster
	dir     string
	trust   *tls.Config // for the clients of etcd and of the gateway
	abort   func(error) // is called if a server stops by itself
	closers []func() error
}

func openHost(ctx context.Context, o *options, abort func(error)) (*host, error) {
	cluster, err := harness.Open(ctx, harness.Config{
		Place: harness.Place{Dir: o.dir}, Replicas: len(replicaIDs), Prepare: o.configureReplicas,
		Testnet: func(n *setup.Testnet) { n.Keep = int64(o.keep) },
		Exited:  func(id int, why error) { abort(fmt.Errorf("replica %d stopped: %w", id, why)) },
	})
	if err != nil {
		return nil, err
	}
	h := &host{cluster: cluster, dir: cluster.Dirs()[0], abort: abort}
	if h.trust, err = writeCertificate(h.dir); err != nil {
		return nil, errors.Join(err, h.close())
	}
	return h, nil
}

// start starts a server other than a replica.
func (h *host) start(name, program string, args ...string) (*harness.Process, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = h.dir
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{
		Output: filepath.Join(h.dir, name+".out"),
		Exited: func(why error) { h.abort(fmt.Errorf("%s stopped: %w", name, why)) },
	})
	if err == nil {
		h.onClose(p.Kill)
	}
	return p, err
}

func (h *host) onClose(f func() error) { h.closers = append(h.closers, f) }

func (h *host) close() (err error) {
	for _, f := range slices.Backward(h.closers) {
		err = errors.Join(err, f())
	}
	return errors.Join(err, h.cluster.Close(false))
}

// freeAddresses reserves n addresses on loopback.
func freeAddresses(n int) (addresses []string, _ error) {
	ports, err := loopback.Listen(n)
	if err != nil {
		return nil, err
	}
	defer ports.Close()
	for _, p := range ports {
		addresses = append(addresses, p.Addr().String())
	}
	return addresses, nil
}
