// Package turns is the ABCI adapter's proposer schedule, which decides which voter may propose the next height. Its
// rules are those of docs/protocol/abci-turns.md.
//
// The schedule is a function of the log alone, and never of the application. A corrected application that executes the
// log again therefore gets the same proposals.
package turns

import (
	"cmp"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Schedule is a part of the replicated state, which includes its JSON encoding. The zero value has no voters yet.
type Schedule struct {
	Voters       []Voter
	Quorum, Weak uint64 // the engine's thresholds of power

	Proposals uint64    // how many turns were used
	Turn      uint64    // how many have begun
	Time      time.Time // the agreed time when the last one began
	Open      bool      // nobody had claimed that turn, so the first voter to propose gets it
	Assembly  Assembly  `json:",omitzero"`

	members *message.Members
}

// Voter is what the schedule knows about a member with voting power.
type Voter struct {
	Key   message.PublicKey
	Power uint64
	Said  Report // its last report
	Early bool   // the clock in that report was far behind the agreed time

	Holds  bool      // it has the current turn
	Debt   uint64    // the claimant with the least gets the next turn
	Misses uint8     // grows with each turn that expires, and falls with each that is used
	Rests  time.Time `json:",omitzero"` // until this agreed time, it gets no turn
}

const (
	firstStep = 25 * time.Millisecond
	// patience is the number of steps after which a turn expires. They take 3.2 seconds.
	patience  = 8
	missesMax = 6
	// StepsMax is the number of steps after which any turn expires.
	StepsMax = patience + missesMax
	// openFor is how far the agreed time may advance before an open turn is replaced.
	openFor = 500 * time.Millisecond
	// setBack is how far a clock has to be behind the agreed time to count as set back.
	setBack = time.Minute
)

// Wait returns how long a number of steps takes. Each step doubles the time. A voter begins a step only once its report
// of the previous one has been ordered, so an outage of the cluster costs the holder a single step.
func Wait(steps uint8) time.Duration {
	if steps == 0 {
		return 0
	}
	return firstStep << (min(steps, StepsMax) - 1)
}

// Copy returns the schedule without the parts of a proposal.
func (s *Schedule) Copy() *Schedule {
	c := *s
	c.Voters, c.Assembly = slices.Clone(s.Voters), Assembly{}
	return &c
}

func (s *Schedule) find(is func(*Voter) bool) *Voter {
	for i := range s.Voters {
		if is(&s.Voters[i]) {
			return &s.Voters[i]
		}
	}
	return nil
}

// power returns the power of the voters for which is returns true.
func (s *Schedule) power(is func(*Voter) bool) (sum uint64) {
	for i := range s.Voters {
		if is(&s.Voters[i]) {
			sum += s.Voters[i].Power
		}
	}
	return sum
}

// reached returns the highest value up to StepsMax that voters with the power f+1 have reached.
func (s *Schedule) reached(value func(*Voter) uint8) (n uint8) {
	for n < StepsMax && s.power(func(v *Voter) bool { return value(v) > n }) >= s.Weak {
		n++
	}
	return n
}

// Voter returns the voter with a key, or nil.
func (s *Schedule) Voter(key message.PublicKey) *Voter {
	return s.find(func(v *Voter) bool { return v.Key == key })
}

// Holder returns the voter that has the turn, or nil.
func (s *Schedule) Holder() *Voter { return s.find(func(v *Voter) bool { return v.Holds }) }

// Lets reports whether a key may propose in the current turn.
func (s *Schedule) Lets(key message.PublicKey) bool {
	v := s.Voter(key)
	return v != nil && (v.Holds || s.Open && v.Rests.IsZero())
}

// Follow sets the voters. One that leaves loses its turn.
func (s *Schedule) Follow(members *message.Members) {
	if members == s.members {
		return
	}
	var voters []Voter
	for _, m := range members.List() {
		if m.Power > 0 {
			v := *cmp.Or(s.Voter(m.Key), &Voter{Key: m.Key})
			v.Power, v.Debt = m.Power, min(v.Debt, price(m.Power, members))
			voters = append(voters, v)
		}
	}
	s.members, s.Voters, s.Quorum, s.Weak = members, voters, members.Quorums().Quorum(), members.Quorums().Weak()
	if s.Holder() == nil {
		s.Assembly = Assembly{}
	}
}

// price returns the debt for one turn, which is inversely proportional to the voter's power. The result is the same on
// all processors, because it involves no addition that could be fused.
func price(power uint64, members *message.Members) uint64 {
	return uint64(min(float64(members.Quorums().Total())/float64(power), 1<<40) * (1 << 20))
}

// Report takes a report at an agreed time. It ignores a sender that is no voter.
func (s *Schedule) Report(from message.PublicKey, r Report, now time.Time) {
	v := s.Voter(from)
	if v == nil {
		return
	}
	if v.Holds && !r.Claims {
		s.release(v, now)
	}
	v.Said, v.Early = r, now.Sub(time.Unix(0, r.Clock)) > setBack
}

// Part takes a part at an agreed time. If that completes the holder's proposal, it ends the turn and returns the
// proposal.
func (s *Schedule) Part(from message.PublicKey, p Part, now time.Time) []byte {
	if !s.Takes(from, p) {
		return nil
	}
	v := s.Voter(from)
	if s.Open {
		s.grant(v)
	}
	proposal := s.Assembly.add(p)
	if proposal != nil {
		s.Proposals++
		v.Misses -= min(v.Misses, 1)
		s.release(v, now)
	}
	return proposal
}

// Takes reports whether a part is for the current turn, and its sender may propose in that turn.
func (s *Schedule) Takes(from message.PublicKey, p Part) bool {
	return p.Turn == s.Turn && s.Lets(from)
}

// Steps returns how many steps a voter has waited for the current turn.
func (s *Schedule) Steps(v *Voter) uint8 {
	if v.Said.Turn != s.Turn {
		return 0
	}
	return v.Said.Steps
}

// Waited returns the time of the steps that f+1 have completed in the current turn.
func (s *Schedule) Waited() time.Duration { return Wait(s.reached(s.Steps)) }

// waits reports whether a voter can get the next turn.
func waits(v *Voter) bool { return v.Said.Claims && !v.Holds && v.Rests.IsZero() }

// release ends a turn that its holder has used or passed. If it has kept at least its own power waiting, it rests for
// at least as long, so that a holder gains nothing by being just in time.
func (s *Schedule) release(v *Voter, now time.Time) {
	if waited := s.Waited(); waited > 0 && s.power(waits) >= v.Power {
		v.Rests = now.Add(2 * waited)
	}
	v.Holds, s.Assembly = false, Assembly{}
}

// Advance ends a turn that has expired and begins the next one. Call it after the operations of a block. It returns the
// agreed time at which it has more to do without a report, or zero.
func (s *Schedule) Advance(now time.Time) (wake time.Time) {
	s.expire(now)
	next, wake := s.choose(now)
	due := s.Holder() == nil && (next != nil || !s.Open || now.Sub(s.Time) >= openFor)
	if due && s.find(func(v *Voter) bool { return s.Confirms(v.Said.State) }) != nil {
		s.Turn, s.Time, s.Open = s.Turn+1, now, true
		if next != nil {
			s.grant(next)
		}
	}
	return wake
}

// expire ends a turn for which f+1 have waited long enough.
func (s *Schedule) expire(now time.Time) {
	// If f+1 miss their turns, a correct voter is among them, and all get more time.
	if v := s.Holder(); v != nil && s.reached(s.Steps) >= patience+s.reached(func(v *Voter) uint8 { return v.Misses }) {
		v.Misses = min(v.Misses+1, missesMax)
		v.Holds, v.Said.Claims, v.Rests, s.Assembly = false, false, now.Add(Wait(patience+v.Misses)), Assembly{}
	}
}

// choose ends the rests that are over. It returns the claimant that is next, and when the first other claimant stops
// resting.
func (s *Schedule) choose(now time.Time) (next *Voter, wake time.Time) {
	// The agreed time stands still after clocks were set back, and rests would not end.
	still := s.power(func(v *Voter) bool { return v.Early }) >= s.Quorum
	for i := range s.Voters {
		v := &s.Voters[i]
		if still || !v.Rests.After(now) {
			v.Rests = time.Time{}
		} else if v.Said.Claims && (wake.IsZero() || v.Rests.Before(wake)) {
			wake = v.Rests
		}
		if waits(v) && (next == nil || v.Debt < next.Debt) {
			next = v
		}
	}
	return next, wake
}

// grant implements start-time fair queuing. A voter that claims nothing loses its debt, but earns no credit.
func (s *Schedule) grant(v *Voter) {
	least := v.Debt
	for i := range s.Voters {
		s.Voters[i].Debt -= min(s.Voters[i].Debt, least)
	}
	v.Holds, v.Debt, s.Open = true, price(v.Power, s.members), false
}

// current reports whether a voter has reported its state after the last proposal.
func (s *Schedule) current(v *Voter) bool {
	return v.Said.Proposals == s.Proposals && v.Said.State != message.Digest{}
}

// Confirms reports whether a quorum has a state after the last proposal.
func (s *Schedule) Confirms(state message.Digest) bool {
	return s.power(func(v *Voter) bool { return s.current(v) && v.Said.State == state }) >= max(s.Quorum, 1)
}

// Contradicts reports whether voters with the power f+1 have other states after the last proposal.
func (s *Schedule) Contradicts(state message.Digest, generation uint64) bool {
	return s.power(func(v *Voter) bool { return s.current(v) && v.Said.State != state && v.Said.Generation == generation }) >= max(s.Weak, 1)
}
