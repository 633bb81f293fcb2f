package wire

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

func (e *encoder) read(m *message.Read) *wirepb.Read {
	if len(m.Queries) == 0 && !m.Hashes || len(m.Queries) > message.BundleMax {
		e.fail("number of queries")
	}
	p := &wirepb.Read{
		Cluster: wirepb.Digest(m.Cluster), Epoch: uint64(m.Epoch), Id: m.ID, Stale: m.Stale, AtLeast: uint64(m.AtLeast),
		Hashes: m.Hashes, Topic: uint32(m.Topic),
	}
	e.checkCount(len(m.Challenges), message.ChallengesMax)
	for i := range m.Challenges {
		p.Challenges = append(p.Challenges, m.Challenges[i][:]...)
	}
	p.Queries = e.bundle(m.Queries, !m.Hashes && len(m.Challenges) == 0 && m.Topic == 0)
	return p
}

func toRead(p *wirepb.Read) (*message.Read, error) {
	list, ok := message.ParseBundle(p.Queries)
	if !ok && len(p.Queries) > 0 {
		return nil, malformed("queries")
	}
	challenges, err := divide(p.Challenges, 32, func(b []byte) [32]byte { return [32]byte(b) })
	return &message.Read{
		Cluster: message.Digest(p.Cluster), Epoch: message.Epoch(p.Epoch), ID: p.Id, Stale: p.Stale, AtLeast: message.Seq(p.AtLeast), Queries: list,
		Hashes: p.Hashes, Challenges: challenges, Topic: message.Topic(p.Topic),
	}, err
}

func (e *encoder) answers(m *message.Answers) *wirepb.Answers {
	if len(m.List) > message.BundleMax {
		e.fail("number of answers")
	}
	p := &wirepb.Answers{Id: m.ID, Seq: uint64(m.Seq), Ordered: m.Ordered}
	e.checkCount(len(m.Sigs), message.ChallengesMax)
	for i := range m.Sigs {
		p.Sigs = append(p.Sigs, m.Sigs[i][:]...)
	}
	p.List = e.bundle(m.List, len(m.Sigs) == 0)
	return p
}

func toAnswers(p *wirepb.Answers) (*message.Answers, error) {
	list, ok := message.ParseBundle(p.List)
	if !ok && len(p.List) > 0 {
		return nil, malformed("answers")
	}
	const size = message.SignatureSize
	sigs, err := divide(p.Sigs, size, func(b []byte) [size]byte { return [size]byte(b) })
	return &message.Answers{ID: p.Id, Seq: message.Seq(p.Seq), Ordered: p.Ordered, List: list, Sigs: sigs}, err
}

// bundle returns the field for a list. It leaves the last field of a message empty, because that is the tail (see appendSchema).
func (e *encoder) bundle(list [][]byte, last bool) wirepb.Opaque {
	switch {
	case len(list) == 0:
		return nil
	case last:
		e.tail = message.BundleSize(list)
		return nil
	}
	return message.AppendBundle(nil, list)
}

// divide splits a field into challenges or signatures of some size.
func divide[T any](b []byte, size int, convert func([]byte) T) (list []T, _ error) {
	if len(b)%size != 0 || len(b) > message.ChallengesMax*size {
		return nil, malformed("length of challenges or signatures")
	}
	for part := range slices.Chunk(b, size) {
		list = append(list, convert(part))
	}
	return list, nil
}

func (*encoder) fetchPoint(m *message.FetchPoint) *wirepb.FetchPoint {
	return &wirepb.FetchPoint{Id: m.ID}
}

func toFetchPoint(p *wirepb.FetchPoint) *message.FetchPoint { return &message.FetchPoint{ID: p.Id} }

func (*encoder) readPoint(m *message.ReadPoint) *wirepb.ReadPoint {
	return &wirepb.ReadPoint{Id: m.ID, Epoch: uint64(m.Epoch), Seq: uint64(m.Seq), Abstains: m.Abstains}
}

func toReadPoint(p *wirepb.ReadPoint) *message.ReadPoint {
	return &message.ReadPoint{ID: p.Id, Epoch: message.Epoch(p.Epoch), Seq: message.Seq(p.Seq), Abstains: p.Abstains}
}

func (*encoder) prefer(m *message.Prefer) *wirepb.Prefer { return &wirepb.Prefer{Quiet: m.Quiet} }

func toPrefer(p *wirepb.Prefer) *message.Prefer { return &message.Prefer{Quiet: p.Quiet} }
