package wire

import (
	"bytes"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

// requests omits the batch, which is the tail (see appendSchema).
func (e *encoder) requests(m *message.Requests) *wirepb.Requests {
	if len(m.List) == 0 {
		e.fail("no requests")
	}
	e.tail = 4
	for i := range m.List {
		r := &m.List[i]
		if len(r.Sig) > math.MaxUint8 {
			e.fail("length of signature")
		}
		e.tail += 4 + r.Size()
	}
	e.requestsHead = wirepb.Requests{Overdue: m.Overdue, From: uint32(m.From)}
	return &e.requestsHead
}

// readRequests and readReplies do without checkedReader, which would allocate the schema message.
func readRequests(f *shape, b []byte) (message.Message, error) {
	var p wirepb.Requests
	if _, err := f.check(b); err != nil {
		return nil, err
	}
	if err := p.Unmarshal(b); err != nil {
		return nil, malformed(err.Error())
	}
	batch, err := message.ParseBatch(p.Batch)
	if err != nil {
		return nil, malformed(err.Error())
	}
	if p.From > math.MaxUint8 {
		return nil, malformed("from")
	}
	if len(batch.Requests) > 1 {
		for i := range batch.Requests {
			copyOut(&batch.Requests[i])
		}
	}
	return &message.Requests{List: batch.Requests, Overdue: p.Overdue, From: uint8(p.From)}, nil
}

// copyOut moves a request's operation and signature out of their frame, into one allocation.
func copyOut(r *message.Request) {
	own := bytes.Join([][]byte{r.Op, r.Sig}, nil)
	r.Op = slices.Clip(own[:len(r.Op)])
	if r.Sig != nil {
		r.Sig = own[len(r.Op):]
	}
}

// reply omits the list of replies, which is the tail (see appendSchema).
func (e *encoder) reply(m message.Message) *wirepb.Replies {
	list := repliesOf(m)
	if len(list) == 0 {
		e.fail("no replies")
	}
	e.tail = message.RepliesSize(list)
	p := &e.repliesHead
	*p = wirepb.Replies{}
	if r, ok := m.(*message.Replies); ok {
		p.View = uint64(r.View)
	}
	return p
}

// repliesOf returns the replies in a message. A single reply is encoded as a list of one.
func repliesOf(m message.Message) []message.Reply {
	switch m := m.(type) {
	case *message.Replies:
		return m.List
	case *message.Reply:
		return []message.Reply{*m}
	}
	return nil
}

func readReplies(f *shape, b []byte) (message.Message, error) {
	var p wirepb.Replies
	if _, err := f.check(b); err != nil {
		return nil, err
	}
	if err := p.Unmarshal(b); err != nil {
		return nil, malformed(err.Error())
	}
	m, err := message.ParseReplies(p.Batch)
	if err != nil {
		return nil, malformed(err.Error())
	}
	m.View = message.View(p.View)
	return m, nil
}
