package liar

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Mutate returns a copy of m with one value changed. It renews every signature of a corrupted replica in the copy,
// including those in certificates. The changes are small-scope mutations (Winter et al., ByzzBench, OOPSLA 2023): plus
// or minus one, zero, the largest value, a value from another message, or an element repeated, removed or moved. The
// result depends only on m, on earlier calls in this run, and on what e draws. It may be impossible to encode.
func Mutate(e *Env, m message.Message) message.Message { return mutate(e, m, 1) }

func mutate(e *Env, m message.Message, times uint64) message.Message {
	seen := &e.Brain.seen
	root := reflect.ValueOf(m)
	seen.learn(root)
	c := clone(root)
	for ; times > 0; times-- {
		list := appendFields(nil, field{value: c.Elem()})
		if len(list) == 0 {
			break
		}
		v := oneOf(e, "spot", list).value
		oneOf(e, "operator", operators[v.Kind()])(e, seen, v)
	}
	e.Brain.signAgain(c)
	return c.Interface().(message.Message)
}

// mutating returns a behaviour that mutates one message out of every, with at most most changes.
func mutating(every, most uint64) func(*Env) Sender {
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			if e.Draw("mutate", every) == 0 {
				if m = roundTrip(mutate(e, m, 1+e.Draw("times", most))); m == nil {
					return
				}
			}
			e.Send(to, m)
		}
	}
}

func mutateOnce(every uint64) func(*Env) Sender { return mutating(every, 1) }
func mutateDeep(every uint64) func(*Env) Sender { return mutating(every, 8) }

// roundTrip returns what a receiver would decode, or nil if m has no encoding and so could not arrive.
func roundTrip(m message.Message) message.Message {
	b, err := wire.Append(nil, m)
	if err != nil {
		return nil
	}
	if m, err = wire.Decode(b); err != nil {
		return nil
	}
	return m
}

// signAgain renews the signatures of corrupted replicas within v, innermost first.
func (b *Brain) signAgain(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			b.signAgain(v.Elem())
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && !isBytes(v); i++ {
			b.signAgain(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			b.signAgain(v.Field(i))
		}
		if !v.CanAddr() {
			return
		}
		switch m := v.Addr().Interface().(type) {
		case message.Signed:
			if id, _ := m.Author(); b.As(id) != nil {
				b.As(id).Sign(m)
			}
		case *message.PrepareCert:
			b.signVotesAgain(m.Votes, m.Seq, m.Chain, m.Links, func(s message.Seq, d message.Digest) message.Signed {
				return &message.Prepare{Epoch: m.Epoch, View: m.View, Base: m.Base, Seq: s, Chain: d}
			})
		case *message.CommitCert:
			b.signVotesAgain(m.Votes, m.Seq, m.Chain, m.Links, func(s message.Seq, d message.Digest) message.Signed {
				return &message.Commit{Epoch: m.Epoch, View: m.View, Seq: s, Chain: d}
			})
		case *message.CheckpointCert:
			b.signVotesAgain(m.Votes, m.Seq, m.Chain, nil, func(message.Seq, message.Digest) message.Signed {
				return &message.Checkpoint{CheckpointBody: m.CheckpointBody}
			})
		case *message.SnapshotCert:
			b.signVotesAgain(m.Votes, m.Seq, m.Root, nil, func(message.Seq, message.Digest) message.Signed {
				return &message.Snapshot{Epoch: m.Epoch, Seq: m.Seq, Root: m.Root}
			})
		}
	}
}

// signVotesAgain renews the signatures of corrupted replicas in a certificate.
func (b *Brain) signVotesAgain(votes []message.CertVote, seq message.Seq, chain message.Digest, links []message.Digest,
	vote func(message.Seq, message.Digest) message.Signed,
) {
	for i := range votes {
		v := &votes[i]
		if e := b.As(v.Signer); e != nil && v.Seq >= seq && v.Seq-seq <= message.Seq(len(links)) {
			m := vote(v.Seq, message.Fold(chain, links[:v.Seq-seq]))
			e.Sign(m)
			_, v.Sig = m.Author()
		}
	}
}

// dictionary holds values from earlier messages, the newest ones of each type.
type dictionary map[reflect.Type][]reflect.Value

// dictionaryMax bounds the values of one type.
const dictionaryMax = 64

// learn adds all values within v.
func (d *dictionary) learn(v reflect.Value) {
	if *d == nil {
		*d = make(dictionary)
	}
	for _, x := range appendFields(nil, field{value: v}) {
		s := x.value
		list := append((*d)[s.Type()], s)
		if len(list) > 2*dictionaryMax {
			list = slices.Clone(list[len(list)-dictionaryMax:])
		}
		(*d)[s.Type()] = list
	}
}

// other sets v to a value of the same type from an earlier message.
func other(e *Env, d *dictionary, v reflect.Value) {
	if list := (*d)[v.Type()]; len(list) > 0 {
		v.Set(clone(list[e.Draw("other", uint64(len(list)))]))
	}
}

type operator func(e *Env, d *dictionary, v reflect.Value)

// operators are the possible changes for each kind of value.
var operators = map[reflect.Kind][]operator{
	reflect.Uint64: numbers, reflect.Uint32: numbers, reflect.Uint8: numbers,
	reflect.Bool:   {func(_ *Env, _ *dictionary, v reflect.Value) { v.SetBool(!v.Bool()) }},
	reflect.Int64:  {zero, other, func(_ *Env, _ *dictionary, v reflect.Value) { v.SetInt(^v.Int()) }},
	reflect.String: {zero, other, func(_ *Env, _ *dictionary, v reflect.Value) { v.SetString(v.String() + "0") }},
	reflect.Array: {
		zero, other, other,
		func(e *Env, _ *dictionary, v reflect.Value) {
			b := v.Index(int(e.Draw("byte", uint64(v.Len()))))
			b.SetUint(b.Uint() ^ 1<<e.Draw("bit", 8))
		},
	},
	reflect.Slice:     {zero, other, removed, removed, doubledElement, swapped, cutShort, extended},
	reflect.Pointer:   {zero, other, other},
	reflect.Interface: {zero, other, other},
}

var numbers = []operator{
	zero, other, other,
	plusOne,
	func(_ *Env, _ *dictionary, v reflect.Value) { v.SetUint(masked(v, v.Uint()-1)) },
	func(_ *Env, _ *dictionary, v reflect.Value) { v.SetUint(masked(v, ^uint64(0))) },
	func(e *Env, _ *dictionary, v reflect.Value) { v.SetUint(masked(v, v.Uint()^1<<e.Draw("bit", 64))) },
}

func plusOne(_ *Env, _ *dictionary, v reflect.Value) { v.SetUint(masked(v, v.Uint()+1)) }

// masked truncates n to the size of v.
func masked(v reflect.Value, n uint64) uint64 { return n & (^uint64(0) >> (64 - v.Type().Bits())) }

func zero(_ *Env, _ *dictionary, v reflect.Value) { v.SetZero() }

// at draws an index of v, which must not be empty.
func at(e *Env, v reflect.Value) int { return int(e.Draw("index", uint64(v.Len()))) }

func removed(e *Env, _ *dictionary, v reflect.Value) {
	if v.Len() > 0 {
		i := at(e, v)
		v.Set(reflect.AppendSlice(v.Slice3(0, i, i), v.Slice(i+1, v.Len())))
	}
}

func doubledElement(e *Env, _ *dictionary, v reflect.Value) {
	if v.Len() > 0 {
		i := at(e, v)
		tail := clone(v.Slice(i, v.Len()))
		v.Set(reflect.AppendSlice(v.Slice3(0, i+1, i+1), tail))
	}
}

func swapped(e *Env, _ *dictionary, v reflect.Value) {
	if v.Len() > 1 {
		reflect.Swapper(v.Interface())(at(e, v), at(e, v))
	}
}

func cutShort(e *Env, _ *dictionary, v reflect.Value) {
	if v.Len() > 0 {
		v.Set(v.Slice(0, at(e, v)))
	}
}

// extended appends an element from an earlier message, or a zero one.
func extended(e *Env, d *dictionary, v reflect.Value) {
	x := reflect.New(v.Type().Elem()).Elem()
	other(e, d, x)
	v.Set(reflect.Append(v.Slice3(0, v.Len(), v.Len()), x))
}

// sorted sorts the votes in the order that certificates require.
func sorted(votes []message.CertVote) []message.CertVote {
	slices.SortStableFunc(votes, func(a, b message.CertVote) int { return cmp.Compare(a.Signer, b.Signer) })
	return votes
}
