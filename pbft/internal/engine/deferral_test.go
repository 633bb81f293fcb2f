package engine

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// proofOf begins to wait for the proof of a block.
func (s *syncer) proofOf(seq message.Seq) <-chan error {
	proven := make(chan error, 1)
	go func() { proven <- s.awaitProof(seq) }()
	synctest.Wait()
	return proven
}

// A block is executed after one sync. Storing it takes another, which an idle log makes on request (spec X7).
func TestStoringWaitsForTheCertificate(t *testing.T) {
	syncing(t, false, func(s *syncer, log *gatedLog, _ *post) {
		s.defers = true
		s.put(committed(0, 1))
		synctest.Wait()
		s.put(decided(0, 1))
		require.Equal(t, []message.Seq{1}, s.executed())
		require.EqualValues(t, 1, log.syncs.Load())

		log.gate = make(chan struct{})
		proven := s.proofOf(1)
		require.Empty(t, proven)
		close(log.gate)
		require.NoError(t, <-proven)

		require.NoError(t, s.awaitProof(1))
		require.EqualValues(t, 2, log.syncs.Load())
	})
}

// A sync that has begun before the certificate was written does not prove the block.
func TestSyncInProgressProvesNothing(t *testing.T) {
	syncing(t, false, func(s *syncer, log *gatedLog, _ *post) {
		s.put(committed(0, 1))
		synctest.Wait()
		log.gate = make(chan struct{})
		s.put(committed(0, 2))
		synctest.Wait()
		s.put(decided(0, 1))
		proven := s.proofOf(1)

		log.gate <- struct{}{}
		synctest.Wait()
		require.Empty(t, proven)
		close(log.gate)
		require.NoError(t, <-proven)
	})
}

// Whatever stops a replica whose log works, its application can store all blocks afterwards.
func TestStoppingProvesAllBlocks(t *testing.T) {
	for _, fault := range []error{nil, errors.New("fault of the core")} {
		synctest.Test(t, func(t *testing.T) {
			s := idleSyncer(t, false, memory.New(), new(post))
			s.defers = true
			ended := s.Go("syncer", s.run)
			s.put(committed(0, 1))
			synctest.Wait()
			s.put(decided(0, 1))
			synctest.Wait()

			if fault != nil {
				s.put(core.Output{Fault: fault})
			} else {
				s.Stop(errors.New("the application has failed"))
				s.end()
			}
			<-ended
			s.leave()

			require.NoError(t, s.awaitProof(1))
		})
	}
}

// An application may not store a block whose certificate the log has failed to take (spec X7).
func TestFailedLogProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := memory.New()
		s := idleSyncer(t, false, log, new(post))
		ended := s.Go("syncer", s.run)
		s.put(committed(0, 1))
		synctest.Wait()
		log.FailSync(errDisk)
		s.put(decided(0, 1))
		proven := s.proofOf(1)

		<-ended
		s.leave()

		require.ErrorIs(t, <-proven, errDisk)
	})
}
