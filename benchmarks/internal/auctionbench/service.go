package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/workload"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

const (
	deployment = "auction.example.com"
	users      = 500 // and as many lots
)

var replicas = []int{0, 1, 2, 3}

// service is one cluster of the auction, with its gateway and its users.
type service struct {
	options
	programs string // the directory of the executables
	out      io.Writer
	abort    context.CancelCauseFunc // is called if a server stops by itself

	cluster *harness.Cluster
	client  *client.Client
	gateway *harness.Process
	web     web

	nextBid         workload.Lines
	placed, refused atomic.Uint64 // bids
}

func (s *service) start(ctx context.Context) error {
	if err := s.startReplicas(ctx); err != nil {
		return err
	}
	if err := s.startGateway(ctx); err != nil {
		return err
	}
	bidders, err := workload.NewUsers(deployment, users)
	if err != nil {
		return err
	}
	s.nextBid = bidders.Operations(always(`{"lot":{user},"amount":{n}}`))
	offers := workload.Setup{Lines: [][]byte{[]byte(`{"title":"lot {user}"}`)}, Users: bidders, Warnings: s.out}
	return offers.Run(ctx, s.client)
}

func (s *service) startReplicas(ctx context.Context) (err error) {
	s.cluster, err = harness.Open(ctx, harness.Config{
		Program: filepath.Join(s.programs, "auction"), Replicas: len(replicas), InitialData: deployment, Quota: s.quota,
		Testnet: func(t *setup.Testnet) { t.Keep = int64(s.keep) },
		Exited:  func(id int, why error) { s.abort(fmt.Errorf("replica %d stopped: %w", id, why)) },
	})
	if err != nil {
		return err
	}
	for _, id := range replicas {
		if err := s.cluster.Start(id); err != nil {
			return err
		}
	}
	for _, id := range replicas {
		err := wait.Until(ctx, func(ctx context.Context) error {
			_, err := s.cluster.Admin(ctx, id, http.MethodGet, "/readyz", nil)
			return err
		})
		if err != nil {
			return err
		}
	}
	s.client, err = twothirds.Dial(s.cluster.Genesis(), client.Config{})
	return err
}

// startGateway runs the real command, so that its defaults are measured.
func (s *service) startGateway(ctx context.Context) error {
	program, name := filepath.Join(s.programs, "twothirds"), filepath.Join(s.cluster.Dirs()[0], "gateway")
	if _, err := harness.Execute(exec.Command(program, "key", "--out", name+".pem")); err != nil {
		return err
	}
	ports, err := loopback.Listen(1)
	if err != nil {
		return err
	}
	ports.Close()
	address := ports[0].Addr().String()
	s.web = newWeb("http://"+address, ownHost)
	cmd := exec.Command(program, "http-gateway", "--genesis", s.cluster.Genesis(), "--key", name+".pem", "--listen", address)
	s.gateway, err = harness.StartProcess(cmd, harness.ProcessOptions{
		Output: name + ".out",
		Quota:  s.quota,
		Exited: func(why error) { s.abort(fmt.Errorf("the gateway stopped: %w", why)) },
	})
	if err != nil {
		return err
	}
	return wait.Until(ctx, func(ctx context.Context) error {
		_, err := s.web.call(ctx, http.MethodGet, "/readyz", nil)
		return err
	})
}

// settle waits until every bid that was placed has been settled, and all replicas have the same state. The auction emits
// one event for each lot and each settlement, so a lost or repeated bid is an error.
func (s *service) settle(ctx context.Context) error {
	want := strconv.FormatUint(users+s.placed.Load(), 10)
	err := wait.Until(ctx, func(ctx context.Context) error {
		events, err := s.client.Read(ctx, []byte(`{"events":true}`))
		if err == nil && string(events) != want {
			return fmt.Errorf("the auction has %s events; want %s, one for each lot and bid", events, want)
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = s.cluster.Settle(ctx, replicas)
	return err
}

// close removes what start has created, even if that failed.
func (s *service) close() (err error) {
	if s.gateway != nil {
		s.web.CloseIdleConnections()
		err = s.gateway.Kill()
	}
	if s.client != nil {
		err = errors.Join(err, s.client.Close())
	}
	if s.cluster != nil {
		err = errors.Join(err, s.cluster.Close(false))
	}
	return err
}

func always(line string) workload.Lines {
	return func(context.Context) ([]byte, error) { return []byte(line), nil }
}
