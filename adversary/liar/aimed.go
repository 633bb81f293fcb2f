package liar

import (
	"reflect"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the behaviours that always make the same one of the general forger's changes. Their names are in
// scenario files and attacks, which rely on that change.
var (
	newOtherEpoch      = aim(always, plusOne, "Prepare.Epoch", "Commit.Epoch", "Checkpoint.Epoch")
	newFakeBody        = inTurn(aim(always, flipBit, "Body.Raw"), aim(toUpper, cutShort, "Body.Raw"))
	newFalseBehind     = aim(always, setTrue, "Status.Behind")
	newFalseCheckpoint = inTurn(aim(always, randomize, "Checkpoint.State"), aim(oneIn(3), anyNumber, "Checkpoint.Seq"))
	newTwoCheckpoints  = aim(toUpper, rehash, "Checkpoint.State", "Checkpoint.Clients")
	newFalseState      = aim(always, rehash, "Checkpoint.State")
	newFalseRoots      = aim(toUpperOrHalf, rehash, "Snapshot.Root")
	newBadChunks       = aim(isChunk, spoil, "State.Data")
	newVanish          = aim(mostly, zero, "State.Data")
)

// A condition says whether a message to a replica is forged.
type condition = func(e *Env, to message.ReplicaID, m message.Message) bool

// aim returns a behaviour that changes the given fields of its core's messages, and signs them again. Each field is
// named with its message, as in "Prepare.Epoch".
func aim(is condition, change operator, names ...string) func(*Env) Sender {
	fields := map[string][]string{}
	for _, name := range names {
		kind, field, _ := strings.Cut(name, ".")
		fields[kind] = append(fields[kind], field)
	}
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			list := fields[reflect.TypeOf(m).Elem().Name()]
			if list == nil || !is(e, to, m) {
				e.Send(to, m)
				return
			}
			c := clone(reflect.ValueOf(m))
			for _, field := range list {
				change(e, &e.Brain.seen, c.Elem().FieldByName(field))
			}
			e.Brain.signAgain(c)
			e.Send(to, c.Interface().(message.Message))
		}
	}
}

// inTurn passes the messages of first through second.
func inTurn(first, second func(*Env) Sender) func(*Env) Sender {
	return Compose(Behaviour{New: first}, Behaviour{New: second}).New
}

func always(*Env, message.ReplicaID, message.Message) bool { return true }

func toUpper(e *Env, to message.ReplicaID, _ message.Message) bool { return e.upper(to) }

func toUpperOrHalf(e *Env, to message.ReplicaID, _ message.Message) bool {
	return e.upper(to) || e.Draw("all", 2) == 0
}

func mostly(e *Env, _ message.ReplicaID, _ message.Message) bool { return e.Draw("mostly", 4) > 0 }

func oneIn(n uint64) condition {
	return func(e *Env, _ message.ReplicaID, _ message.Message) bool { return e.Draw("one-in", n) == 0 }
}

func isChunk(_ *Env, _ message.ReplicaID, m message.Message) bool {
	s := m.(*message.State)
	return s.Part > 0 && len(s.Data) > 0
}

func setTrue(_ *Env, _ *dictionary, v reflect.Value) { v.SetBool(true) }

func anyNumber(e *Env, _ *dictionary, v reflect.Value) { v.SetUint(e.anyNumber(v.Uint())) }

func randomize(e *Env, _ *dictionary, v reflect.Value) { v.Set(reflect.ValueOf(e.randomDigest())) }

// rehash gives all Byzantine replicas the same false digest.
func rehash(_ *Env, _ *dictionary, v reflect.Value) {
	d := v.Interface().(message.Digest)
	v.Set(reflect.ValueOf(d.Extend(d)))
}

// spoil changes the length or a bit of some chunks.
func spoil(e *Env, d *dictionary, v reflect.Value) {
	switch e.Draw("change", 4) {
	case 0:
		cutShort(e, d, v)
	case 1:
		v.SetBytes(append(v.Bytes(), 0))
	case 2:
		flipBit(e, d, v)
	}
}
