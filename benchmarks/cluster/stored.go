package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Stored implements benchmarks.Storing. Measuring takes time, so it does so only if Config.Keep or Config.State is set.
func (c *Cluster) Stored() (most benchmarks.Stored) {
	if c.cfg.Keep+c.cfg.State == 0 {
		return most
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	for i, r := range c.reports(ctx) {
		most.Disk = max(most.Disk, sizeOf(c.cfg.folder(i)))
		most.Pause = max(most.Pause, r.Pause)
	}
	return most
}

// sizeOf returns the total size of the files in a directory. Files may be deleted while it runs.
func sizeOf(dir string) (bytes uint64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil //nolint:nilerr // the file was deleted
		}
		if info, err := e.Info(); err == nil {
			bytes += uint64(info.Size())
		}
		return nil
	})
	return bytes
}

// Forget implements benchmarks.Forgetting. The replica comes back as a learner.
func (c *Cluster) Forget(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.slots[i]
	if s.member != nil {
		return fmt.Errorf("%w: replica %d is running; stop it before deleting its log", errors.ErrUnsupported, i)
	}
	if c.cfg.Log == "recent" {
		return fmt.Errorf("%w: replica %d cannot become a learner with --log recent; use wal or memory", errors.ErrUnsupported, i)
	}
	s.before = nil
	if c.closed {
		return nil
	}
	if err := os.RemoveAll(c.cfg.folder(i)); err != nil {
		return err
	}
	return c.begin(spec{Config: c.cfg, Self: i, Learn: true})
}

// renew restarts a replica after a state transfer, and injects its failures again. A faulty member that has fallen behind
// would otherwise be correct for the rest of the run. The caller holds c.mu.
func (c *Cluster) renew(i int) error {
	s := &c.slots[i]
	failures := s.failures
	if err := c.end(i); err != nil && !errors.Is(err, pbft.ErrStateFetched) {
		return err
	}
	if err := c.begin(spec{Config: c.cfg, Self: i, Again: true}); err != nil {
		return err
	}
	for _, how := range failures {
		if err := s.fail(how); err != nil {
			return err
		}
	}
	return nil
}

// AtTip implements benchmarks.Forgetting.
func (c *Cluster) AtTip(i int) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	tip := uint64(0)
	for k, r := range c.reports(ctx) {
		if k != i {
			tip = max(tip, r.Seq)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r, err := c.ask(ctx, i)
	if c.slots[i].member != nil {
		err = nil // it is running but too busy to answer
	}
	return tip > 0 && r.Seq >= tip, err
}
