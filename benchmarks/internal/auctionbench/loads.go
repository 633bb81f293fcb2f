package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
	"github.com/twothirds-bft/twothirds/internal/lab/workload"
)

const (
	readers    = 16
	pageLots   = 100
	besideRate = 500 // bids per second beside the readers
	followers  = 5   // bids without a pause that follow each one after a pause

	allLoads = "go,http,proofs,pages,lone"
)

// load measures a new service, and prints its figures.
type load func(context.Context, *service) error

var loads = map[string]load{
	"go": func(ctx context.Context, s *service) error {
		return s.measure(ctx, s.length, s.bids("bids from Go", s.bidFromGo))
	},
	"http": func(ctx context.Context, s *service) error {
		return s.measure(ctx, s.length, s.bids("bids over HTTP", s.bidOverHTTP(false)))
	},
	"proofs": func(ctx context.Context, s *service) error {
		return s.measure(ctx, s.length, s.bids("bids with proofs", s.bidOverHTTP(true)))
	},
	"pages": measurePages,
	"lone":  measureLoneBids,
}

// stream is the calls of one row of the table.
type stream struct {
	name     string
	route    route
	next     workload.Lines
	inFlight int
	rate     float64 // 0 for a closed loop
}

func (s *service) bids(name string, by route) stream {
	return stream{name: name, route: by, next: s.nextBid, inFlight: users}
}

// run fails if any call does, because the figures would not be those of a working service.
func (c stream) run(ctx context.Context, length time.Duration) (*benchmarks.Result, error) {
	r, err := benchmarks.Run(ctx, c.route, benchmarks.Load{
		Clients: 1, Outstanding: c.inFlight, Rate: c.rate, Operation: c.next, Warm: min(length, 2*time.Second), For: length, Drain: wait.Patience,
	})
	if err == nil && r.Acknowledged < r.Submitted {
		err = fmt.Errorf("%s: %d of %d calls failed or got no answer: %s", c.name, r.Submitted-r.Acknowledged, r.Submitted, r.FirstError)
	}
	return r, err
}

// measure runs streams side by side. Their cost extends to the last settlement, so deferred work counts too.
func (s *service) measure(ctx context.Context, length time.Duration, streams ...stream) error {
	before, err := s.usage(ctx)
	if err != nil {
		return err
	}
	results, errs := make([]*benchmarks.Result, len(streams)), make([]error, len(streams))
	var wg sync.WaitGroup
	for i, c := range streams {
		wg.Go(func() { results[i], errs[i] = c.run(ctx, length) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := s.settle(ctx); err != nil {
		return err
	}
	after, err := s.usage(ctx)
	if err != nil {
		return err
	}
	printRows(s.out, streams, results, after.minus(before))
	return nil
}

// measurePages also reads pages alone, because only that tells their cost. By then, the lots have leaders.
func measurePages(ctx context.Context, s *service) error {
	pages := stream{name: "pages beside bids", route: s.readPage, next: always(fmt.Sprintf(`{"limit":%d}`, pageLots)), inFlight: readers}
	bids := s.bids("bids beside pages", s.bidOverHTTP(false))
	bids.rate = besideRate
	if err := s.measure(ctx, s.length, bids, pages); err != nil {
		return err
	}
	pages.name = "pages alone"
	return s.measure(ctx, s.length/4, pages)
}

// measureLoneBids begins each pause after the last settlement, when the cluster is idle.
func measureLoneBids(ctx context.Context, s *service) error {
	var paused, unpaused []time.Duration
	for range s.pauses {
		if err := wait.Sleep(ctx, s.pause); err != nil {
			return err
		}
		took, err := s.timeBids(ctx, 1+followers)
		if err != nil {
			return err
		}
		paused = append(paused, took[0])
		unpaused = append(unpaused, took[1:]...)
		if err := s.settle(ctx); err != nil {
			return err
		}
	}
	if refused := s.refused.Load(); refused > 0 {
		return fmt.Errorf("the auction refused %d lone bids", refused)
	}
	printLoneBids(s.out, s.pause, paused, unpaused)
	return nil
}

// timeBids places bids one after the other.
func (s *service) timeBids(ctx context.Context, count int) (took []time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	for range count {
		bid, err := s.nextBid(ctx)
		if err != nil {
			return nil, err
		}
		sent := time.Now()
		if err := s.bidFromGo(ctx, bid); err != nil {
			return nil, err
		}
		took = append(took, time.Since(sent))
	}
	return took, nil
}
