package main

import (
	"context"
	"errors"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
)

// harm is the measurement of one flood.
type harm struct {
	calm, flooded tally
	attacker      uint64 // its completed calls
}

// calmLength returns the length of the calm phase. With the warm-up of half as long, it is long enough by default for
// all keys to be established (spec D2).
func (o options) calmLength() time.Duration { return o.length / 3 }

// measureFlood fails if the replicas do not reach the same state after the flood.
func (s *service) measureFlood(ctx context.Context, name string) (err error) {
	var correct []party
	defer func() {
		for _, p := range correct {
			p.close()
		}
	}()
	for i := range parties {
		p, err := s.newParty(ctx, floods[name], i)
		if err != nil {
			return err
		}
		correct = append(correct, p)
	}
	a, err := s.startAttacker(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.Kill()) }()
	h, err := s.runPhases(ctx, correct, a)
	if err != nil {
		return err
	}
	printFlood(s.out, s.options, name, h)
	_, err = s.cluster.Settle(ctx, replicas)
	return err
}

// runPhases keeps the correct callers busy during a warm-up, a calm phase and the flood.
func (s *service) runPhases(ctx context.Context, correct []party, a *attack) (h harm, err error) {
	var c callers
	defer c.loops.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := make(chan struct{})
	for i := range parties * s.calls {
		c.loops.Go(func() { c.loop(ctx, correct[i%parties], s.nextBid, stop) })
	}
	if _, err = c.watch(ctx, s.calmLength()/2); err != nil {
		return h, err
	}
	if h.calm, err = c.watch(ctx, s.calmLength()); err != nil {
		return h, err
	}
	if _, err = a.completed(); err != nil {
		return h, err
	}
	if h.flooded, err = c.watch(ctx, s.length); err != nil {
		return h, err
	}
	close(stop)
	if h.attacker, err = a.completed(); err != nil {
		return h, err
	}

	// The calls in flight add nothing to the throughput, but they may have the longest wait.
	defer time.AfterFunc(wait.Patience, cancel).Stop()
	err = a.Kill()
	c.loops.Wait()
	h.flooded.longest = max(h.flooded.longest, c.endPhase().longest)
	return h, err
}
