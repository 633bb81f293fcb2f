package sim

import "encoding/binary"

// Source makes every random decision of a run, so the same sequence of numbers reproduces the same run. The numbers can
// come from a seed, a fuzzer's input, a property-testing library or an exhaustive search. By convention 0 is the
// simplest choice, such as no fault or the minimum delay.
type Source interface {
	// Draw returns a number in [0, n). n must be at least 1. label names the decision.
	Draw(label string, n uint64) uint64
}

// Func adapts a function to a Source, for example to draw from a property-testing library.
type Func func(label string, n uint64) uint64

// Draw implements Source.
func (f Func) Draw(label string, n uint64) uint64 { return f(label, n) }

// Seed returns a Source whose numbers depend on the seed alone, and are the same on all machines.
func Seed(seed uint64) Source { s := splitmix(seed); return &s }

// splitmix is Steele, Lea and Flood's SplitMix64 (OOPSLA 2014).
type splitmix uint64

func (s *splitmix) Draw(_ string, n uint64) uint64 { return s.next() % n }

func (s *splitmix) next() uint64 {
	*s += 0x9e3779b97f4a7c15
	z := uint64(*s)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// split returns an independent stream for one replica, link or client. Draws from one stream do not affect the others,
// so a scenario runs nearly the same when one of its faults is removed, which makes shrinking fast. Sources that do not
// come from Seed have only one stream.
func split(src Source, actor ...uint64) Source {
	s, ok := src.(*splitmix)
	if !ok {
		return src
	}
	d := *s
	for _, a := range actor {
		d ^= splitmix(a+1) * 0xd1342543de82ef95
		d = splitmix(d.next())
	}
	return &d
}

// Bytes returns a Source that reads its numbers from b, and returns 0 once b is exhausted. Every byte string thus
// describes a run, which lets a fuzzer mutate runs.
func Bytes(b []byte) Source { return &byteSource{rest: b} }

type byteSource struct{ rest []byte }

func (s *byteSource) Draw(_ string, n uint64) uint64 {
	var b [8]byte
	w := width(n)
	s.rest = s.rest[copy(b[8-w:], s.rest[:min(w, len(s.rest))]):]
	return binary.BigEndian.Uint64(b[:]) % n
}

// width returns the number of bytes that a draw below n takes from a byte source.
func width(n uint64) int {
	w := 1
	for ; w < 8 && n > 1<<(8*w); w++ {
	}
	return w
}

// Recorder is a Source that records the numbers drawn from another Source. Passing its Tape to [Bytes] reproduces them.
type Recorder struct {
	src  Source
	tape []byte
}

// Record returns a Recorder of src.
func Record(src Source) *Recorder { return &Recorder{src: src} }

// Draw implements Source.
func (r *Recorder) Draw(label string, n uint64) uint64 {
	v := r.src.Draw(label, n)
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], v)
	r.tape = append(r.tape, b[8-width(n):]...)
	return v
}

// Tape returns the numbers drawn so far, encoded for [Bytes].
func (r *Recorder) Tape() []byte { return r.tape }

// chance returns true with probability percent/100. If percent is 0, it draws nothing.
func chance(src Source, label string, percent uint64) bool {
	return percent > 0 && src.Draw(label, 100) >= 100-percent
}

// oneOf draws an element of a list.
func oneOf[T any](src Source, label string, list ...T) T {
	return list[src.Draw(label, uint64(len(list)))]
}
