package offline

import (
	"cmp"
	"context"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/logstore/view"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

const (
	// reach is how far above a block its certificate may be.
	reach = wire.LinksMax
	// windowBlocks is the number of consecutive blocks whose places are in memory. A segment with more blocks than that
	// is read several times.
	windowBlocks = 8 * reach
	// windowRecords bounds the blocks and certificates that one log adds to a window. A correct replica writes about
	// one of each for each block.
	windowRecords = 8 * windowBlocks
)

// block is a block in a log, whose payload matched its header.
type block struct {
	parent  message.Digest
	header  message.Header
	payload place
}

// proof is a certificate in a log, which is not verified yet.
type proof struct {
	point  message.Point
	stable bool
	rank   message.Rank // of a prepare certificate
	place  place
	end    *message.CheckpointCert // set instead of place for the end of an epoch
}

// chain follows the decided chain through all logs.
type chain struct {
	*saver

	at       message.Point // the last block that was followed
	end      message.Seq   // the last block of the window
	blocks   map[message.Digest]*block
	proofs   []proof // checkpoint and commit certificates, by block
	prepares []proof
}

// follow calls f with each next run of decided blocks and the certificate of the last, until the logs prove no more.
func (c *chain) follow(ctx context.Context, f func([]*block, message.Message) error) error {
	for {
		if c.at.Seq+reach > c.end {
			if err := c.load(ctx); err != nil {
				return err
			}
		}
		blocks, cert, err := c.next()
		if err != nil || blocks == nil {
			return err
		}
		if err := f(blocks, cert); err != nil {
			return err
		}
		c.at = pointOf(cert)
	}
}

// load moves the window to the blocks after c.at.
func (c *chain) load(ctx context.Context) error {
	c.end, c.blocks, c.proofs, c.prepares = c.at.Seq+windowBlocks, make(map[message.Digest]*block), nil, nil
	for _, l := range c.logs {
		most := c.records() + windowRecords
		for _, s := range l.segments {
			if s.last <= c.at.Seq || s.first > c.end {
				continue
			}
			c.Progress("searching %s at block %d", l.Dir, max(s.first, c.at.Seq))
			err := view.ScanSegment(ctx, l.FS, l.Dir, s.number, func(rec *wal.Found) {
				if c.records() < most {
					c.add(l, rec)
				}
			})
			if err != nil {
				return err
			}
		}
	}
	for _, end := range c.door.Epochs().Certs() { // a lagging replica may have the blocks, and no other certificate of them
		if c.inWindow(end.Stable.Seq) {
			c.proofs = append(c.proofs, proof{point: end.Stable.Point(), stable: true, end: &end.Stable})
		}
	}
	slices.SortStableFunc(c.proofs, func(a, b proof) int { return cmp.Compare(a.point.Seq, b.point.Seq) })
	return nil
}

func (c *chain) records() int { return len(c.blocks) + len(c.proofs) + len(c.prepares) }

func (c *chain) inWindow(seq message.Seq) bool { return seq > c.at.Seq && seq <= c.end }

func (c *chain) add(l *log, rec *wal.Found) {
	switch f := logstore.FactOf(rec.Record); {
	case f.Block != nil && c.inWindow(f.Block.Header.Seq):
		b := f.Block
		if digest := b.Parent.Extend(b.Header.Digest()); c.blocks[digest] == nil && b.Header.Names(b.Raw) {
			c.blocks[digest] = &block{b.Parent, b.Header, placeOf(l, rec, len(b.Raw))}
		}
	case f.Cert != nil && c.inWindow(pointOf(f.Cert).Seq):
		size := len(rec.Data)
		if rec.Slot == 0 {
			size-- // an entry begins with its type
		}
		p := proof{point: pointOf(f.Cert), stable: f.Cert.Kind() == message.KindCheckpointCert, place: placeOf(l, rec, size)}
		if cert, ok := f.Cert.(*message.PrepareCert); ok {
			p.rank = cert.Rank()
			c.prepares = append(c.prepares, p)
		} else {
			c.proofs = append(c.proofs, p)
		}
	}
}

// next returns the blocks up to the nearest stable checkpoint, or else up to the highest commit certificate to which
// the logs have all blocks.
func (c *chain) next() ([]*block, message.Message, error) {
	for len(c.proofs) > 0 && c.proofs[0].point.Seq <= c.at.Seq {
		c.proofs = c.proofs[1:]
	}
	var commits []proof
	for _, p := range c.proofs {
		if p.point.Seq > c.at.Seq+reach {
			break
		}
		if !p.stable {
			commits = append(commits, p)
		} else if blocks, cert, err := c.try(p); blocks != nil || err != nil {
			return blocks, cert, err
		}
	}
	for _, p := range slices.Backward(commits) {
		if blocks, cert, err := c.try(p); blocks != nil || err != nil {
			return blocks, cert, err
		}
	}
	return nil, nil, nil
}

// try returns the blocks that a certificate proves, or nil if it is invalid or a block is missing.
func (c *chain) try(p proof) ([]*block, message.Message, error) {
	blocks := c.upTo(p.point)
	if blocks == nil {
		return nil, nil, nil
	}
	cert, err := c.verified(p)
	if cert == nil {
		return nil, nil, err
	}
	return blocks, cert, nil
}

// verified reads a certificate, and returns nil if it is invalid.
func (c *chain) verified(p proof) (message.Message, error) {
	if p.end != nil {
		return p.end, nil
	}
	frame, err := c.file.read(p.place)
	if err != nil {
		return nil, err
	}
	cert, _ := wire.Decode(frame)
	if point, err := backup.CheckProof(c.door, cert); err == nil && point == p.point {
		return cert, nil
	}
	return nil, nil
}

// upTo returns the blocks after c.at that end at a point, or nil if one is missing or they do not follow c.at.
func (c *chain) upTo(end message.Point) (list []*block) {
	for end.Seq > c.at.Seq && len(list) < reach {
		b := c.blocks[end.Chain]
		if b == nil {
			return nil
		}
		list, end = append(list, b), message.Point{Seq: end.Seq - 1, Chain: b.parent}
	}
	if end != c.at {
		return nil
	}
	slices.Reverse(list)
	return list
}
