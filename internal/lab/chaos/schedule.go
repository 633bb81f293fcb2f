package chaos

import (
	"iter"
	"math/rand/v2"
	"slices"
	"time"
)

// Fault is one fault of a round. It names replicas by their seats, which are the ids of the founders. A spare takes the
// seat of the member that it replaces.
type Fault struct {
	Kind    Kind
	At, For time.Duration // its beginning within the round, and its length
	Victims []int

	Startup time.Duration // unless 0, a Crash or Power strikes again this long after the restart
	Power   bool          // a Break ends in a power failure instead of a kill

	Others []int // the far side of the links; nil means every other end, including the clients
	OneWay bool
	Delay  time.Duration
	Loss   float64
	Rate   float64 // bits per second

	Behaviour string // of a Liar
	Lead      bool   // the members before the Liar hand over to it
}

// Round is a set of faults that may overlap. When all have ended, every member is correct and service must resume.
type Round []Fault

// A replica that only withholds or delays messages, complains, or lies to clients, is correct again after a restart. Any
// other may have signed votes that its log lacks, so it must be replaced (spec R4).
var (
	healable = []string{"silent", "delay", "withhold", "partial", "late-commit", "new-view-half", "false-replies", "complain"}
	forging  = []string{"equivocate", "vote-twice", "hide-vote", "bad-payload", "repeats", "usurp", "false-checkpoint", "mutate"}
)

// replaces reports whether the fault uses up a spare.
func (f *Fault) replaces() bool {
	return f.Kind == Amnesia || f.Kind == Members || f.Kind == Liar && !slices.Contains(healable, f.Behaviour)
}

// schedule returns the rounds of a seed. It deals the kinds from a shuffled deck, so that a short run has all of them.
// It ends only if every kind needs a spare and none is left. A round has at most one wiped or Byzantine member.
func schedule(seed uint64, enabled []Kind, replicas, spares int) iter.Seq[Round] {
	return func(yield func(Round) bool) {
		g := generator{rand.New(rand.NewPCG(seed, 0)), enabled, replicas, spares, map[Kind]int{}}
		var deck []Kind
		for _, k := range kinds {
			if slices.Contains(enabled, k.Kind) {
				deck = append(deck, slices.Repeat([]Kind{k.Kind}, k.weight)...)
			}
		}
		for dealt := true; dealt; {
			dealt = false
			g.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
			for _, kind := range deck {
				if g.spares == 0 && (kind == Amnesia || kind == Members) {
					continue
				}
				dealt = true
				if !yield(g.round(kind)) {
					return
				}
			}
		}
	}
}

type generator struct {
	*rand.Rand
	enabled          []Kind
	replicas, spares int
	drawn            map[Kind]int
}

func (g *generator) millis(least, most int) time.Duration {
	return time.Duration(least+g.IntN(most-least)) * time.Millisecond
}

// round returns a fault of the given kind, in half of the cases with another one. A fault that waits for progress is
// never combined with one that can prevent it.
func (g *generator) round(kind Kind) Round {
	first := g.fault(kind)
	if first.replaces() {
		g.spares--
	}
	others := []Kind{Crash, Power, Pause, Partition, OneWay, Leader, SlowLinks, Bandwidth, Loss}
	waits := slices.Contains([]Kind{Break, Stop, Full, Members}, kind)
	if waits {
		others = []Kind{SlowLinks}
	}
	other := others[g.IntN(len(others))]
	if g.IntN(2) == 0 || other == kind || !slices.Contains(g.enabled, other) || kind.stops() && other.stops() {
		return Round{first}
	}
	second := g.fault(other)
	if waits {
		second.At, second.For = 0, first.At+first.For+time.Millisecond
	} else {
		second.At, second.For = first.At+first.For/4, first.For/2 // over before a faulty member is replaced
	}
	return Round{first, second}
}

func (g *generator) fault(kind Kind) Fault {
	seats, turn := g.Perm(g.replicas), g.drawn[kind]
	g.drawn[kind]++
	f := Fault{Kind: kind, At: g.millis(200, 800), For: g.millis(500, 3000), Victims: seats[:1]}
	switch kind {
	case Crash, Power, Break: // the periods 3, 4 and 2 bring about every combination
		f.Victims, f.For = seats[:[]int{g.replicas, 1, 2 + g.IntN(g.replicas-2)}[turn%3]], g.millis(4, 500)
		f.Power = kind == Break && turn%2 == 1 && slices.Contains(g.enabled, Power)
		if kind != Break && turn%4 == 2 {
			f.Startup = g.millis(1, 150)
		}
	case Stop:
		f.Victims, f.For = slices.Sorted(slices.Values(seats)), 0
	case Full, Members:
		f.For = 0
	case Pause, Partition, OneWay:
		f.Victims, f.OneWay = seats[:1+g.IntN(g.replicas/2)], kind == OneWay
	case Bridge:
		f.Victims, f.Others = seats[1:g.replicas/2], seats[g.replicas/2:]
	case SlowLinks:
		f.Victims, f.Delay = seats[:1+g.IntN(g.replicas)], g.millis(5, 100)
	case Bandwidth:
		f.Victims, f.Rate = seats[:1+g.IntN(g.replicas)], float64(int(250e3)<<g.IntN(5))
	case Loss:
		f.Victims, f.Loss = seats[:1+g.IntN(g.replicas)], float64(1+g.IntN(10))/100
	case Liar:
		behaviours := healable
		if g.spares > 0 && turn%2 == 0 {
			behaviours = forging
		}
		f.Behaviour, f.For = behaviours[g.IntN(len(behaviours))], g.millis(3000, 6000)
		f.Lead = f.Behaviour != "silent" // the others would skip it
	}
	return f
}
