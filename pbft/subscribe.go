package pbft

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/engine"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Proven is a decided block with a proof that anyone who knows the members can verify: the chain digest of the block,
// extended by Links, is that of the certificate (spec N5, C4).
type Proven struct {
	Parent message.Digest
	Block  message.Block
	Links  []message.Digest
	Commit *message.CommitCert // one of the two is set
	Stable *message.CheckpointCert
}

// Point returns the block's place on the chain.
func (p *Proven) Point() message.Point {
	return message.Point{Seq: p.Block.Header.Seq, Chain: p.Parent.Extend(p.Block.Header.Digest())}
}

// Blocks yields the decided blocks above after, in order, each as soon as this replica has executed it and can prove
// it. It ends with an error when ctx ends or the replica stops. The error is ErrTruncated if the log no longer holds
// the block above after. An application that calls Blocks gets the blocks that are available and then ErrReentrant
// instead of waiting. The caller owns what is yielded, but successive blocks may share links and a certificate.
//
// A request may be a bundle of several operations, even one from Submit. Use message.Request.Ops to read them.
//
// A block proves what was ordered, and not what was executed. Any client can put an operation into a block that is never
// executed, for example under a session that it has replaced. Blocks also have duplicates, fillers, and operations that a Budget
// has postponed. So do not compute a state from their operations. To learn what was executed, use Results or the application's
// events, and to prove it to others, use Heads.
func (r *Replica) Blocks(ctx context.Context, after message.Seq) iter.Seq2[*Proven, error] {
	return func(yield func(*Proven, error) bool) {
		at := message.Point{Seq: after}
		for {
			changed := r.exec.Changed()
			list, err := r.proven(at)
			for i, p := range list {
				list[i] = nil // does not keep the payload alive
				if err = r.store.LoadPayload(p.Parent, &p.Block); err != nil {
					break
				}
				at = p.Point()
				if !yield(p, nil) {
					return
				}
			}
			if err == nil || r.Err() != nil { // an error of a log that was closed because the replica stops
				err = r.life.Next(ctx, changed, len(list) == 0)
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// Primary names the primary of a view. Each epoch numbers its views from 0.
type Primary struct {
	ID    message.ReplicaID
	Epoch message.Epoch
	View  message.View
}

// Primaries yields the primary of this replica's view, at once and whenever it enters another view. A slow caller gets
// only the newest. It ends with an error as Blocks does. A replica that is cut off goes on naming a primary that was
// replaced, so use this as a hint and never for mutual exclusion. Under load, the primary changes after each
// Config.Term.
func (r *Replica) Primaries(ctx context.Context) iter.Seq2[Primary, error] {
	return func(yield func(Primary, error) bool) {
		r.engine.WatchPrimary(ctx, func(p engine.Primary, err error) bool { return yield(Primary(p), err) })
	}
}

// proven reads executed blocks after from, without their payloads, and the lowest certificate above them. It returns
// none while the log does not hold such a certificate.
func (r *Replica) proven(from message.Point) ([]*Proven, error) {
	if err := r.Err(); err != nil {
		return nil, err // the log is about to be closed
	}
	end := r.exec.Executed()
	if end <= from.Seq {
		return nil, nil
	}
	low, commit := r.engine.Proofs()
	blocks, stable, err := r.store.Provable(from, low, commit)
	if err != nil || len(blocks) == 0 {
		return nil, err
	}
	if stable != nil {
		return prove(blocks, end, nil, stable), nil
	}
	return prove(blocks, end, ownCert(commit), nil), nil
}

// ownCert copies a certificate for the caller, since the engine still uses the original.
func ownCert(c *message.CommitCert) *message.CommitCert {
	own := *c
	own.Links, own.Votes = slices.Clone(c.Links), slices.Clone(c.Votes)
	for i := range own.Votes {
		own.Votes[i].Sig = bytes.Clone(own.Votes[i].Sig)
	}
	return &own
}

// prove returns the blocks up to end, each with the links between it and the certificate.
func prove(blocks []core.RestoredBlock, end message.Seq, commit *message.CommitCert, stable *message.CheckpointCert) []*Proven {
	links := make([]message.Digest, len(blocks))
	for i := range blocks {
		links[i] = blocks[i].Block.Header.Digest()
	}
	var out []*Proven
	for i := range blocks {
		b := &blocks[i]
		if b.Block.Header.Seq > end {
			break
		}
		out = append(out, &Proven{Parent: b.Parent, Block: b.Block, Links: links[i+1:], Commit: commit, Stable: stable})
	}
	return out
}
