package wire

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

func fromHeader(h *message.Header) wirepb.Header {
	return wirepb.Header{
		Epoch: uint64(h.Epoch), View: uint64(h.View), Seq: uint64(h.Seq),
		PayloadKind: uint32(h.PayloadKind), PayloadHash: uint32(h.PayloadHash),
		PayloadSize: h.PayloadSize, PayloadDigest: wirepb.Digest(h.PayloadDigest),
	}
}

// toHeader truncates kinds above 255. The canonical check then refuses the frame.
func toHeader(p *wirepb.Header) message.Header {
	return message.Header{
		Epoch: message.Epoch(p.Epoch), View: message.View(p.View), Seq: message.Seq(p.Seq),
		PayloadKind: message.PayloadKind(p.PayloadKind), PayloadHash: message.HashKind(p.PayloadHash),
		PayloadSize: p.PayloadSize, PayloadDigest: message.Digest(p.PayloadDigest),
	}
}

func fromPoint(p message.Point) wirepb.Point {
	return wirepb.Point{Seq: uint64(p.Seq), Chain: wirepb.Digest(p.Chain)}
}

func toPoint(p *wirepb.Point) message.Point {
	return message.Point{Seq: message.Seq(p.Seq), Chain: message.Digest(p.Chain)}
}

func (*encoder) prePrepare(m *message.PrePrepare) *wirepb.PrePrepare {
	return &wirepb.PrePrepare{Parent: wirepb.Digest(m.Parent), Header: fromHeader(&m.Header)}
}

func toPrePrepare(p *wirepb.PrePrepare) *message.PrePrepare {
	return &message.PrePrepare{Parent: message.Digest(p.Parent), Header: toHeader(&p.Header)}
}

// fromBody omits the payload, which is the tail (see appendSchema).
func fromBody(parent message.Digest, h *message.Header) *wirepb.Body {
	return &wirepb.Body{Parent: wirepb.Digest(parent), Header: fromHeader(h)}
}

func (e *encoder) body(m *message.Body) *wirepb.Body {
	e.tail = len(m.Raw)
	return fromBody(m.Parent, &m.Header)
}

func toBody(p *wirepb.Body) *message.Body {
	return &message.Body{Parent: message.Digest(p.Parent), Header: toHeader(&p.Header), Raw: p.Raw}
}

// piece omits the data, which are the tail (see appendSchema).
func (e *encoder) piece(m *message.Piece) *wirepb.Piece {
	e.tail = len(m.Data)
	return &wirepb.Piece{
		Epoch: uint64(m.Epoch), View: uint64(m.View), Seq: uint64(m.Seq), FrameSize: m.Size, Index: m.Index,
		Root: wirepb.Digest(m.Root), Path: e.links(m.Path),
	}
}

func toPiece(p *wirepb.Piece) *message.Piece {
	return &message.Piece{
		Epoch: message.Epoch(p.Epoch), View: message.View(p.View), Seq: message.Seq(p.Seq), Size: p.FrameSize, Index: p.Index,
		Root: message.Digest(p.Root), Path: toLinks(p.Path), Data: p.Data,
	}
}

func (*encoder) fetch(m *message.Fetch) *wirepb.Fetch {
	return &wirepb.Fetch{From: fromPoint(m.From), Want: fromPoint(m.Want), Bodies: m.Bodies}
}

func toFetch(p *wirepb.Fetch) *message.Fetch {
	return &message.Fetch{From: toPoint(&p.From), Want: toPoint(&p.Want), Bodies: p.Bodies}
}

// blocks omits the payloads, which together are the tail (see appendSchema).
func (e *encoder) blocks(m *message.Blocks) *wirepb.Blocks {
	e.tail = 0
	e.checkCount(len(m.Blocks), BlocksMax)
	return &wirepb.Blocks{
		From: fromPoint(m.From),
		Blocks: convertList(m.Blocks, func(b *message.BlockData) wirepb.BlockData {
			e.tail += len(b.Raw)
			return wirepb.BlockData{Header: fromHeader(&b.Header), RawSize: uint32(len(b.Raw))}
		}),
		Prepare: convertOptional(m.Prepare, e.prepare), Links: e.links(m.Links),
		Commit: convertOptional(m.Commit, e.commitCert), Stable: convertOptional(m.Stable, e.checkpointCert),
	}
}

// toBlocks gives each block a copy of its payload. Even a single one may be much shorter than the links beside it.
func toBlocks(p *wirepb.Blocks) (*message.Blocks, error) {
	m := &message.Blocks{
		From: toPoint(&p.From),
		Blocks: convertList(p.Blocks, func(b *wirepb.BlockData) message.BlockData {
			return message.BlockData{Header: toHeader(&b.Header)}
		}),
		Prepare: convertOptional(p.Prepare, toPrepare), Links: toLinks(p.Links),
		Commit: convertOptional(p.Commit, toCommitCert), Stable: convertOptional(p.Stable, toCheckpointCert),
	}
	rest := []byte(p.Raw)
	for i := range p.Blocks {
		size := uint64(p.Blocks[i].RawSize)
		if size > uint64(len(rest)) {
			return nil, malformed("payloads cut off")
		}
		if size > 0 {
			m.Blocks[i].Raw = bytes.Clone(rest[:size])
			rest = rest[size:]
		}
	}
	return m, nil
}
