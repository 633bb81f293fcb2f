package engine

import (
	"errors"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// decoder connects the loop with the goroutine that turns pieces into verified bodies. The loop would delay all votes
// with that work, and the reader of a link those of whichever member sent the last piece (spec P3).
type decoder struct {
	jobs    chan *dispersal.Job
	invalid atomic.Pointer[dispersal.Job] // the newest job that has shown its primary to be faulty, until the loop takes it
}

// jobsMax bounds the bodies that wait for the decoder, at the default window. Further ones are pulled (spec N9).
const jobsMax = 256

// handlePieces forwards pieces, and exchanges jobs with the decoder. Only the loop calls it.
func (e *Engine) handlePieces(now clock.Instant) {
	if j := e.decoder.invalid.Swap(nil); j != nil {
		e.node.InvalidPieces(now, j)
	}
	work := e.node.Pieces(now)
	e.Peers.SendPieces(work.Forward)
	for _, j := range work.Decode {
		select {
		case e.decoder.jobs <- j:
		default:
		}
	}
}

func (e *Engine) runDecoder() error {
	var warned message.Rank
	for {
		select {
		case <-e.Done():
			return nil
		case j := <-e.decoder.jobs:
			v, err := j.Run(e.pool.Member)
			if err == nil {
				e.Measures.BodiesDecoded.Add(1)
				e.deliverFrame(v, j.Size)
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
}
