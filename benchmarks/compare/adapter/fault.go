package adapter

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Replicas implements benchmarks.Faulty.
func (s *System) Replicas() int { return len(s.replicas) }

// Tolerates implements benchmarks.Faulty.
func (s *System) Tolerates() int { return (len(s.replicas) - 1) / 3 }

// Primary implements benchmarks.Faulty.
func (s *System) Primary() int { return int(s.newest().Primary) }

// View implements benchmarks.Faulty.
func (s *System) View() uint64 { return uint64(s.newest().View) }

// newest returns the status of a running replica in the highest view.
func (s *System) newest() (newest pbft.Status) {
	for _, r := range s.running() {
		if status := r.node.Load().Replica().Status(); status.View >= newest.View {
			newest = status
		}
	}
	return newest
}

// Kill implements benchmarks.Faulty. The replica's pending calls fail, and its callers switch to another replica.
func (s *System) Kill(i int) error {
	if i < 0 || i >= len(s.replicas) || s.replicas[i].killed.Load() {
		return fmt.Errorf("adapter: cannot kill replica %d: it is not running", i)
	}
	return s.replicas[i].stop()
}

// Start implements benchmarks.Faulty. Restarting a replica is unsupported.
func (s *System) Start(int) error { return errors.ErrUnsupported }
