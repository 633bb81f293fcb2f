package liar

import (
	"reflect"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the general forger. It takes each message that it sends or receives, and sends copies that are valid
// except for one or two fields, at any depth. It finds the fields by reflection, so a new message needs no code here.
//
// The n-th time that the forger sees a field of the schema, it forges it with the probability 2/(n+1). So the first
// NEW-VIEW or certificate of a run is forged in each of its fields, and the thousandth vote costs almost nothing.
//
// Few forgeries do harm even if a check is missing. The simulator therefore compares the validator's verdict on each
// with that of the independent checker (spec D1).

var forgers = []Behaviour{
	{"forge", "sends copies of its own and others' messages that are valid except for one or two fields, at any depth; breaks validators that lack any check", "spec D1", newGeneralForger},
}

// generalForger is the state of the behaviour "forge".
type generalForger struct {
	e    *Env
	seen map[place]uint64 // how many messages have had each field
	list []field          // a buffer
}

func newGeneralForger(e *Env) Sender {
	f := &generalForger{e: e, seen: map[place]uint64{}}
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		if e.Brain.As(from) == nil { // otherwise forgers would forge each other's forgeries
			f.forge(e.victim(), m)
		}
		return false
	})
	disperse := withAllPieces(e, f.forgePieces)
	return func(to message.ReplicaID, m message.Message) {
		if !e.disperses(m) {
			f.forge(to, m)
		}
		disperse(to, m)
	}
}

// forgePieces sends the pieces of a block. Sometimes it first forges a field in one of them, and makes the others fit.
func (f *generalForger) forgePieces(receivers []message.ReplicaID, list []*message.Piece) {
	e := f.e
	if e.Draw("forge-pieces", 3) == 2 {
		forged := e.forgedPieces(list)
		for i := range forged {
			f.send(receivers[i], forged[i])
		}
	}
	for i := range list {
		e.Send(receivers[i], list[i])
	}
}

// send sends a forgery, if it can be encoded.
func (f *generalForger) send(to message.ReplicaID, forged message.Message) {
	if forged = roundTrip(forged); forged == nil {
		return
	}
	f.e.Send(to, forged)
	if b, ok := forged.(*message.Body); ok && f.e.Leads() && f.e.Draw("propose", 4) == 3 {
		f.e.Send(to, f.e.proposalOf(b))
	}
}

// forge sends forgeries of m, and of what its requests carry.
func (f *generalForger) forge(to message.ReplicaID, m message.Message) {
	for _, p := range f.due(m) {
		f.send(to, f.e.forgery(m, p))
	}
	for _, r := range carriers(m) {
		if c := contentOf(&r); c != nil {
			for _, p := range f.due(c) {
				f.send(to, f.e.carrying(r, f.e.forgery(c, p).(*carried)))
			}
		}
	}
}

// due draws the places at which m is forged. They are in random order, because a replica may consider only the first answer
// to a pull.
func (f *generalForger) due(m message.Message) []place {
	var due []place
	f.list = fieldsOf(m, f.list[:0])
	for i, x := range f.list {
		if slices.ContainsFunc(f.list[:i], x.place.has) {
			continue
		}
		f.seen[x.place]++
		if f.e.Draw("forge", f.seen[x.place]+1) < 2 {
			due = slices.Insert(due, int(f.e.Draw("order", uint64(len(due)+1))), x.place)
		}
	}
	if len(due) > 0 {
		f.e.Brain.seen.learn(reflect.ValueOf(m))
	}
	return due
}

// forgery returns a copy of m in which a field at the given place is changed, and sometimes a second one. Most copies are
// repaired. The others show whether the signatures and digests cover those fields.
func (e *Env) forgery(m message.Message, p place) message.Message {
	c := clone(reflect.ValueOf(m)).Interface().(message.Message)
	all := fieldsOf(c, nil)
	there := slices.DeleteFunc(slices.Clone(all), func(x field) bool { return !p.has(x) })
	changed := []field{oneOf(e, "instance", there)}
	if e.Draw("second", 4) == 3 {
		changed = append(changed, oneOf(e, "field", all))
	}
	for _, x := range changed {
		oneOf(e, "operator", changesOf(x.value))(e, &e.Brain.seen, x.value)
	}
	if e.Draw("unsigned", 4) < 3 {
		e.repair(c, changed...)
	}
	return c
}

func oneOf[T any](e *Env, label string, list []T) T { return list[e.Draw(label, uint64(len(list)))] }

// changesOf returns the operators that suit a value. Most that suit other lists would give a signature an invalid length,
// and so a message that cannot be encoded.
func changesOf(v reflect.Value) []operator {
	switch {
	case isBytes(v):
		return byteChanges
	case v.Type() == reflect.TypeFor[message.ReplicaID]():
		return signerChanges
	case v.Kind() == reflect.Slice:
		return listChanges
	}
	return operators[v.Kind()]
}

var (
	byteChanges   = []operator{flipBit, flipBit, flipBit, flipBit, other, other, cutShort, extended}
	signerChanges = slices.Concat(numbers, []operator{ownID, ownID, anyMember, anyMember})
	listChanges   = slices.Concat(operators[reflect.Slice], []operator{removed, repeated, repeated})
)

func flipBit(e *Env, _ *dictionary, v reflect.Value) {
	if v.Len() > 0 {
		v.Bytes()[at(e, v)] ^= 1 << e.Draw("bit", 8)
	}
}

func ownID(e *Env, _ *dictionary, v reflect.Value) { v.SetUint(uint64(e.Self)) }

func anyMember(e *Env, _ *dictionary, v reflect.Value) {
	v.SetUint(uint64(oneOf(e, "member", e.Members().List()).ID))
}

// repeated overwrites an element with the one before it. A certificate then has enough votes, but too few signers.
func repeated(e *Env, _ *dictionary, v reflect.Value) {
	if v.Len() > 1 {
		i := int(e.Draw("index", uint64(v.Len()-1)))
		v.Index(i + 1).Set(clone(v.Index(i)))
	}
}
