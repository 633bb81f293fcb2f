package wire

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

// read omits the queries, which are the tail (see appendSchema).
func (e *encoder) read(m *message.Read) *wirepb.Read {
	if len(m.Queries) == 0 || len(m.Queries) > message.BundleMax {
		e.fail("number of queries")
	}
	e.tail = message.BundleSize(m.Queries)
	return &wirepb.Read{Cluster: wirepb.Digest(m.Cluster), Epoch: uint64(m.Epoch), Id: m.ID, Stale: m.Stale, AtLeast: uint64(m.AtLeast)}
}

func toRead(p *wirepb.Read) (*message.Read, error) {
	list, ok := message.ParseBundle(p.Queries)
	if !ok {
		return nil, malformed("queries")
	}
	return &message.Read{
		Cluster: message.Digest(p.Cluster), Epoch: message.Epoch(p.Epoch), ID: p.Id, Stale: p.Stale, AtLeast: message.Seq(p.AtLeast), Queries: list,
	}, nil
}

// answers omits the list, which is the tail (see appendSchema).
func (e *encoder) answers(m *message.Answers) *wirepb.Answers {
	if len(m.List) > message.BundleMax {
		e.fail("number of answers")
	}
	e.tail = 0
	if len(m.List) > 0 {
		e.tail = message.BundleSize(m.List)
	}
	return &wirepb.Answers{Id: m.ID, Seq: uint64(m.Seq), Ordered: m.Ordered}
}

func toAnswers(p *wirepb.Answers) (*message.Answers, error) {
	list, ok := message.ParseBundle(p.List)
	if !ok && len(p.List) > 0 {
		return nil, malformed("answers")
	}
	return &message.Answers{ID: p.Id, Seq: message.Seq(p.Seq), Ordered: p.Ordered, List: list}, nil
}

func (*encoder) prefer(m *message.Prefer) *wirepb.Prefer { return &wirepb.Prefer{Quiet: m.Quiet} }

func toPrefer(p *wirepb.Prefer) *message.Prefer { return &message.Prefer{Quiet: p.Quiet} }
