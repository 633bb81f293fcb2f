package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
)

// Replicas implements benchmarks.Faulty.
func (c *Cluster) Replicas() int { return c.cfg.Replicas }

// Tolerates implements benchmarks.Faulty.
func (c *Cluster) Tolerates() int { return (c.cfg.Replicas - 1) / 3 }

// Primary implements benchmarks.Faulty.
func (c *Cluster) Primary() int {
	r := c.newest()
	return r.Primary
}

// View implements benchmarks.Faulty.
func (c *Cluster) View() uint64 {
	r := c.newest()
	return r.View
}

// Handovers returns the planned hand-overs of the replica that has seen the most. Each counts as one view, because
// replicas do not report the turns that were skipped.
func (c *Cluster) Handovers() (count, views uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	for _, r := range c.reports(ctx) {
		count = max(count, r.Handovers)
	}
	return count, count
}

// FaultyMembers returns Config.Faulty. benchmarks.Run makes those members faulty after the warm-up.
func (c *Cluster) FaultyMembers() string { return c.cfg.Faulty }

// newest returns the report of the highest view.
func (c *Cluster) newest() (best report) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	for _, r := range c.reports(ctx) {
		if r.View >= best.View {
			best = r
		}
	}
	return best
}

// Kill implements benchmarks.Faulty. In a single-process cluster the replica loses its links and shuts down, which
// looks like a crash to the others.
func (c *Cluster) Kill(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.alive(i); err != nil {
		return err
	}
	return c.end(i)
}

// alive saves the counters of a replica, and returns an error if it is not running. A fault must leave a replica alone
// that has stopped by itself, so that Check finds it. The caller holds c.mu.
func (c *Cluster) alive(i int) error {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	if r, _ := c.ask(ctx, i); r.Err != "" {
		return fmt.Errorf("%w: %s", errSilent, r.Err)
	}
	if c.slots[i].member == nil {
		return errSilent
	}
	return nil
}

// CanFail returns why a replica cannot fail in this way, and recover afterwards if recovers is set, or nil.
func (c *Cluster) CanFail(how benchmarks.Failure, recovers bool) error {
	switch how {
	case benchmarks.Crash, benchmarks.Silence, benchmarks.Oblivion:
		pauses := how == benchmarks.Silence && (c.cfg.Class == "A" || c.relay != nil)
		losesLog := how == benchmarks.Crash && c.cfg.Class == "A" && c.cfg.Log == "memory"
		if recovers && !pauses && (losesLog || c.cfg.Log == "recent") {
			return fmt.Errorf("%w: a replica cannot restart because its log is in memory; use --log wal", errors.ErrUnsupported)
		}
		return nil
	case benchmarks.ClientFlood:
		return nil
	}
	return inject.Supports(how, c.cfg.Signed, c.cfg.Log == "wal")
}

// TookEffect reports whether the failures of Fail have changed anything. A flood of clients counts once it has ended.
func (c *Cluster) TookEffect() (bool, error) {
	c.newest() // asks all replicas
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.affected, nil
}

// end stops a replica. The caller holds c.mu.
func (c *Cluster) end(i int) error {
	s := &c.slots[i]
	err := s.member.Kill()
	s.past, s.last = s.past.Plus(s.last.Counters), report{}
	s.paused, s.failures = false, nil
	if l, ok := s.member.(local); ok && c.cfg.Log == "memory" {
		s.before = l
	}
	s.member = nil
	return err
}

// Start implements benchmarks.Faulty. A replica cannot restart with a "recent" log, or with a "memory" log that was
// lost with its process.
func (c *Cluster) Start(i int) error {
	if err := c.CanFail(benchmarks.Crash, true); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slots[i].member != nil || c.closed {
		return nil
	}
	return c.begin(spec{Config: c.cfg, Self: i, Again: true})
}

// begin restarts a replica. The caller holds c.mu.
func (c *Cluster) begin(of spec) error {
	i := of.Self
	s := &c.slots[i]
	of.Listen = c.addrs[i]
	m, _, err := c.launch(of, s.before)
	if err != nil {
		return err
	}
	addrs, err := c.seen(i)
	if err == nil {
		err = m.run(addrs)
	}
	if err != nil {
		return errors.Join(err, m.Kill())
	}
	s.member, s.before, s.lost = m, nil, nil
	return nil
}

// Pause implements benchmarks.Faulty. A single-process cluster cannot suspend one replica, but with regions its relay
// can hold all of that replica's traffic.
func (c *Cluster) Pause(i int) error {
	if c.relay != nil && c.cfg.Class == "B" {
		return c.signal(i, func(member) error { c.relay.Pause(i); return nil }, true)
	}
	return c.signal(i, member.Pause, true)
}

// Resume implements benchmarks.Faulty.
func (c *Cluster) Resume(i int) error {
	if c.relay != nil && c.cfg.Class == "B" {
		return c.signal(i, func(member) error { c.relay.Resume(i); return nil }, false)
	}
	return c.signal(i, member.Resume, false)
}

func (c *Cluster) signal(i int, do func(member) error, paused bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.slots[i]
	if s.member == nil {
		return fmt.Errorf("%w: replica %d is not running", errors.ErrUnsupported, i)
	}
	if err := c.alive(i); err != nil {
		return err
	}
	if err := do(s.member); err != nil {
		return err
	}
	s.paused = paused
	return nil
}

// Fail implements benchmarks.Failing.
func (c *Cluster) Fail(i int, how benchmarks.Failure) error {
	if how == benchmarks.ClientFlood {
		return c.floodClients(i)
	}
	if err := inject.Supports(how, c.cfg.Signed, c.cfg.Log == "wal"); err != nil {
		return err
	}
	return c.tell(i, func(s *slot) error { return s.fail(how) })
}

// fail injects a failure, and remembers it for a restart after a state transfer.
func (s *slot) fail(how benchmarks.Failure) error {
	if err := s.member.fail(how); err != nil {
		return err
	}
	s.failures = append(s.failures, how)
	return nil
}

func (s *slot) heal() error {
	s.failures = nil
	return s.member.heal()
}

// Heal implements benchmarks.Failing.
func (c *Cluster) Heal(i int) error {
	c.mu.Lock()
	err := c.endFlood()
	c.mu.Unlock()
	return errors.Join(err, c.tell(i, (*slot).heal))
}

func (c *Cluster) tell(i int, do func(*slot) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := &c.slots[i]; s.member != nil && !s.paused {
		return do(s)
	}
	return errSilent
}
