package virtual

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// disperse sends a proposal's body in pieces.
func (r *replica) disperse(body *message.Body) {
	list := dispersal.Split(r.w.door.Members(), body)
	if r.fails(benchmarks.InvalidPieces) {
		var pieces []*message.Piece
		for _, s := range list {
			s.Piece.Data[len(s.Piece.Data)/2]++
			pieces = append(pieces, s.Piece)
		}
		message.SealPieces(pieces)
	}
	r.sendPieces(list)
}

func (r *replica) sendPieces(list []dispersal.Send) {
	for _, s := range list {
		p := r.pack(s.Piece)
		for _, to := range s.To {
			r.transmit(r.w.replicas[to], p)
		}
	}
}

// forwarding returns the CPU time of forwarding pieces.
func (r *replica) forwarding(list []dispersal.Send) (cost time.Duration) {
	c := r.w.costs()
	for _, s := range list {
		cost += time.Duration(len(s.To)) * (c.Frame + c.Wake + perByte(c.Wire, len(s.Piece.Data)))
	}
	return cost
}

// workOnPieces forwards pieces, and decodes bodies outside the protocol loop.
func (r *replica) workOnPieces(work dispersal.Work) {
	if len(work.Forward) > 0 && r.fails(benchmarks.FalsePieces) {
		for i, s := range work.Forward {
			work.Forward[i].Piece = r.w.forge(s.Piece)
		}
	}
	r.sendPieces(work.Forward)
	for _, j := range work.Decode {
		r.cpu.put(func() (time.Duration, func()) {
			p, c := r.decode(j), r.w.costs()
			r.spent.Verified += p.checks
			return coding(len(r.w.replicas), j.Size) + perByte(c.Hash, j.Size) + p.cost, func() {
				if p.err == nil {
					r.push(p.v)
				} else if errors.Is(p.err, dispersal.ErrInvalid) {
					r.node.InvalidPieces(r.w.now, j)
					r.wake()
				}
			}
		})
	}
}

// decode runs a job. All pieces of a correct primary give the same body, so only the first replica really decodes it.
func (r *replica) decode(j *dispersal.Job) *packet {
	w := r.w
	if p := w.decoded[j.Rank]; p != nil {
		return p
	}
	p := &packet{from: w.replicas[j.Primary]}
	_, err := j.Run(func(_ message.ReplicaID, frame []byte) (message.Verified, error) {
		if p.msg, p.err = wire.Decode(frame); p.err == nil {
			r.verify(p)
		}
		return p.v, p.err
	})
	p.err = err
	if err == nil && p.from.failing == "" && p.from.tamper == nil {
		maps.DeleteFunc(w.decoded, func(old message.Rank, _ *packet) bool { return old.Seq <= r.filter.Low })
		w.decoded[j.Rank] = p
	}
	return p
}

// forge returns a piece with other data and a root that covers it, so that the piece passes validation.
func (w *world) forge(p *message.Piece) *message.Piece {
	forged := *p
	forged.Data = slices.Clone(p.Data)
	forged.Data[0]++
	list := slices.Repeat([]*message.Piece{{}}, len(w.replicas)-1)
	list[p.Index] = &forged
	message.SealPieces(list)
	return &forged
}
