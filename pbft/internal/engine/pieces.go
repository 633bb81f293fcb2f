package engine

import (
	"errors"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// decoder connects the loop with the goroutine that turns pieces into verified bodies. The loop would delay all votes
// with that work, and the reader of a link those of whichever member sent the last piece (spec P3).
type decoder struct {
	jobs    chan job
	bytes   atomic.Int64                  // of the bodies in jobs
	invalid atomic.Pointer[dispersal.Job] // the newest job that has shown its primary to be faulty, until the loop takes it
}

type job struct {
	*dispersal.Job
	viewEnded <-chan struct{}
}

// These bound the bodies that wait for the decoder. Further ones are pulled (spec P4, N9).
const (
	jobsMax     = 256
	jobBytesMax = 128 << 20
)

// put queues a job if it fits. Only the loop calls it.
func (d *decoder) put(j job) {
	if len(d.jobs) < jobsMax && d.bytes.Load() < jobBytesMax {
		d.bytes.Add(int64(j.Size))
		d.jobs <- j
	}
}

// next waits for a job, or returns nil once done is closed. It skips those of earlier views, because a faulty primary
// can leave a million signatures behind, for which the blocks of its successor would have to wait (spec P4).
func (d *decoder) next(done <-chan struct{}) *dispersal.Job {
	for {
		select {
		case <-done:
			return nil
		case j := <-d.jobs:
			d.bytes.Add(-int64(j.Size))
			select {
			case <-j.viewEnded:
			default:
				return j.Job
			}
		}
	}
}

// handlePieces forwards pieces, and exchanges jobs with the decoder. Only the loop calls it.
func (e *Engine) handlePieces(now clock.Instant) {
	if j := e.decoder.invalid.Swap(nil); j != nil {
		e.node.InvalidPieces(now, j)
	}
	work, m := e.node.Pieces(now), e.node.Core().Marks()
	ended := e.Peers.EndOfView(m.Epoch, m.View)
	e.Peers.SendPieces(work.Forward)
	for _, j := range work.Decode {
		e.decoder.put(job{j, ended})
	}
}

func (e *Engine) runDecoder() error {
	var warned message.Rank
	for {
		j := e.decoder.next(e.Done())
		if j == nil {
			return nil
		}
		v, err := j.Run(e.pool.Member)
		if err == nil {
			e.Measures.BodiesDecoded.Add(1)
			e.deliverFrame(v, memoryOf(v, j.Size))
		} else if errors.Is(err, dispersal.ErrInvalid) {
			if warned.Seq == 0 || warned.Epoch != j.Epoch || warned.View != j.View {
				warned = j.Rank
				e.Log.Warn("the primary sent invalid pieces", "primary", j.Primary, "err", err)
			}
			e.decoder.invalid.Store(j)
			e.wake()
		}
	}
}
