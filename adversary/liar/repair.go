package liar

import (
	"reflect"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/internal/merkle"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// After the forger has changed a field, it repairs every length, digest, root and signature that it controls. The receiver would
// otherwise drop the forgery at the first of those checks, and the checks behind it would never be tested.

// repair makes the rest of m match the changed fields, as far as the corrupted keys allow. Those fields stay as they are.
func (e *Env) repair(m message.Message, changed ...field) {
	forged := make([]reflect.Value, len(changed))
	for i, x := range changed {
		forged[i] = reflect.ValueOf(x.value.Interface())
	}
	restore := func() {
		for i, x := range changed {
			if isBytes(x.value) || x.value.Kind() == reflect.Array || x.value.CanUint() {
				x.value.Set(forged[i])
			}
		}
	}
	for _, x := range changed {
		e.repairHolder(x)
	}
	restore()
	if b, ok := m.(*message.Blocks); ok {
		repairProofs(b)
		restore()
	}
	e.Brain.signAgain(reflect.ValueOf(m))
	for i, x := range changed {
		if isBytes(x.value) {
			x.value.Set(forged[i])
		}
	}
}

// repairHolder repairs the struct around a changed field.
func (e *Env) repairHolder(x field) {
	value := x.value.Addr().Interface()
	switch m := x.holder.Addr().Interface().(type) {
	case *message.Body:
		if value == &m.Raw {
			m.Header.SetPayload(m.Raw)
		}
	case *message.BlockData:
		if value == &m.Raw {
			m.Header.SetPayload(m.Raw)
		}
	case *message.Piece:
		if value == &m.Size && e.Draw("fit", 2) == 1 {
			e.fitData(m)
		}
		m.Root = merkle.RootOf(m)
	case *message.State:
		if manifest, err := snapshot.ParseManifest(m.Data); err == nil {
			m.Root = manifest.Root()
		}
	case *message.Request:
		if value != &m.Client && e.Draw("own", 2) == 1 {
			m.Client = e.Key.Public()
			_ = e.Door.SignRequest(e.Key, m) // if the key fails, the signature is one more forgery
		}
	}
}

// repairProofs lets the vote and the certificates of an answer name the end of its chain.
func repairProofs(m *message.Blocks) {
	end := m.From
	for i := range m.Blocks {
		end = message.Point{Seq: end.Seq + 1, Chain: end.Chain.Extend(m.Blocks[i].Header.Digest())}
	}
	end = message.Point{Seq: end.Seq + message.Seq(len(m.Links)), Chain: message.Fold(end.Chain, m.Links)}
	if m.Prepare != nil && m.Prepare.Seq == end.Seq {
		m.Prepare.Chain = end.Chain
	}
	if m.Commit != nil && m.Commit.Seq == end.Seq {
		m.Commit.Chain = end.Chain
	}
	if m.Stable != nil && m.Stable.Seq == end.Seq {
		m.Stable.Chain = end.Chain
	}
}

// proposalOf returns the vote with which a primary proposes a body.
func (e *Env) proposalOf(b *message.Body) message.Message {
	h := &b.Header
	return e.signed(&message.Prepare{Epoch: h.Epoch, View: h.View, Base: e.base(h.View), Seq: h.Seq, Chain: b.Parent.Extend(h.Digest())})
}

// fitData gives a piece the length that its size calls for, unless that is huge.
func (e *Env) fitData(p *message.Piece) {
	const most, unit = 1 << 16, 64
	needed := max(dispersal.CodeOf(e.Members(), p.View).Needed, 1)
	if each := ((int(p.Size)+needed-1)/needed + unit - 1) / unit * unit; each <= most {
		p.Data = slices.Concat(p.Data, make([]byte, each))[:each]
	}
}

// forgedPieces returns the pieces of a block with one forged field, under a root that covers them all. Half of the changes
// are to the data, because no other message shows the checks of its length and content.
func (e *Env) forgedPieces(genuine []*message.Piece) []*message.Piece {
	list := make([]*message.Piece, len(genuine))
	for i, p := range genuine {
		list[i] = clone(reflect.ValueOf(p)).Interface().(*message.Piece)
	}
	odd := oneOf(e, "piece", list)
	value := reflect.ValueOf(&odd.Data).Elem()
	change := oneOf(e, "operator", []operator{flipBit, cutShort, extended})
	if e.Draw("data", 2) == 0 {
		value = reflect.ValueOf(oneOf(e, "field", []any{&odd.Epoch, &odd.View, &odd.Seq, &odd.Size})).Elem()
		change = oneOf(e, "operator", numbers)
	}
	change(e, &e.Brain.seen, value)

	fit := odd.Size != genuine[0].Size && e.Draw("fit", 2) == 1
	for _, p := range list {
		*p = message.Piece{Epoch: odd.Epoch, View: odd.View, Seq: odd.Seq, Size: odd.Size, Data: p.Data}
		if fit {
			e.fitData(p)
		}
	}
	message.SealPieces(list)
	return list
}
