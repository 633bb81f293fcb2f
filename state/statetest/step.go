package statetest

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
)

// step is a recipe, and not an operation. The workload turns it into one when it is executed, from the state at that
// time. So the nonces and signatures stay valid when reduction removes earlier steps.
type step struct {
	kind  kind
	flags flag
	limit byte // unless it is 0, damage inserts the number limits[limit-1]
	seed  uint64
}

type kind byte

const (
	plain   kind = iota // an operation as the workload means it
	damaged             // Draw.Damage changes its payload
	forged              // Draw.Signature changes its signature
	altered             // its final bytes are changed
	replayed
	passTime
	restart
	nextVersion
	probed // checker.probe
)

type flag byte

const (
	asQuery        flag = 1 << iota // Test.Queries draws the step
	sharesBlock                     // the next operation is in the same block; for nextVersion, the members' readings are
	emptySignature                  // for forged
	insists                         // the operation is drawn again while it would be refused
	longIdle                        // for passTime: the agreed time becomes very old
	outage                          // for passTime: the next operation comes before the members' readings
	thrice                          // in edition 1, an envelope is postponed first, and repeated afterwards
	atDeadline                      // for nextVersion: it begins when the next deadline is due
)

func (s step) has(f flag) bool { return s.flags&f != 0 }

// source returns the test's own choices for the step, which are independent of the workload's.
func (s step) source() sim.Source { return sim.Seed(^s.seed) }

func (s step) encode() []byte {
	return binary.BigEndian.AppendUint64([]byte{byte(s.kind), byte(s.flags), s.limit}, s.seed)
}

func decodeStep(b []byte) step {
	return step{kind(b[0]), flag(b[1]), b[2], binary.BigEndian.Uint64(b[3:])}
}

// Variants implements storeprobe.Scripted. Another seed gives an operation other users and amounts.
func (*checker) Variants(encoded []byte) [][]byte {
	const seeds = 12
	s := decodeStep(encoded)
	if s.kind > altered {
		return [][]byte{encoded}
	}
	variants := [][]byte{step{flags: s.flags & (asQuery | insists), seed: s.seed}.encode()}
	for i := 0; i < len(limits) && s.kind == damaged; i++ {
		variants = append(variants, step{s.kind, s.flags, byte(i + 1), s.seed}.encode())
	}
	src := s.source()
	for range seeds {
		s.seed = src.Draw("", math.MaxUint64)
		variants = append(variants, s.encode())
	}
	return variants
}

// mixes has the weights of the kinds, which the runs use in turn. The first has no bad input, so that a report shows
// none unless it is needed. In the last, little time passes, so that deadlines pile up.
var mixes = [...][nextVersion]int{
	{plain: 40, replayed: 6, passTime: 6, restart: 1},
	{plain: 26, damaged: 12, forged: 4, altered: 4, replayed: 4, passTime: 4},
	{plain: 24, damaged: 24, replayed: 2, passTime: 3},
	{plain: 34, damaged: 12, forged: 2, altered: 3, replayed: 6, passTime: 1},
}

// overflowMix is the mix whose runs insert one large number again and again, because a sum may need several to
// overflow.
const overflowMix = 2

// script returns the steps of a run, each as a block for package solo.
func (c *checker) script(run int) (blocks [][]solo.Op) {
	if run >= c.Runs {
		return c.meetingScript(run)
	}
	src := sim.Seed(uint64(run) + 1)
	var limit byte
	if run%len(mixes) == overflowMix {
		limit = byte(1 + run/len(mixes)%len(limits))
	}
	add := func(at int, k kind, flags flag) {
		s := step{k, flags, limit, src.Draw("", math.MaxUint64)}
		if k == plain && run%2 == 1 && s.seed%4 == 0 {
			s.flags |= thrice
		}
		blocks = slices.Insert(blocks, at, []solo.Op{{Data: s.encode()}})
	}
	var kinds []kind
	for k, weight := range mixes[run%len(mixes)] {
		kinds = append(kinds, slices.Repeat([]kind{kind(k)}, weight)...)
	}
	for range c.Steps {
		add(len(blocks), choose(src, kinds), choose(src, []flag{0, 0, sharesBlock, emptySignature}))
		if c.LateOperations && src.Draw("", 8) == 0 {
			add(len(blocks), passTime, outage)
			add(len(blocks), plain, insists)
		}
		if c.rules.Query != nil && src.Draw("", 3) == 0 {
			add(len(blocks), choose(src, []kind{plain, plain, plain, damaged}), asQuery)
		}
	}
	for range c.rules.NewestVersion - c.first().OldestVersion {
		// A migration needs entries to convert, and queries and successful operations between its steps.
		at := int(src.Draw("", uint64(len(blocks))))
		for range 2 * rushedOperations {
			add(at, plain, insists)
		}
		for i := 0; i < rushedOperations && c.rules.Query != nil; i++ {
			add(at+rushedOperations, plain, asQuery)
		}
		add(at+rushedOperations, nextVersion, 0)
		if run%5 == 4 { // the agreed time may be old when the version begins
			add(at+rushedOperations, passTime, longIdle)
		}
	}
	add(len(blocks), passTime, 0)
	return blocks
}

const day = 24 * time.Hour

// pauses are the durations of passTime. 0 means until the next deadline, however far that is.
var pauses = []time.Duration{0, 0, 0, 0, time.Second, time.Minute, 7 * time.Minute, time.Hour, 25 * time.Hour, 40 * day, 400 * day}
