// Package quorum computes quorum thresholds from voting power, and counts votes (spec M1). It counts in two ways: a
// [Set] has the members that voted for one value, and [Votes] has the newest cumulative vote of each member and the
// highest sequence number on which enough of them agree (spec N3, N5).
//
// Members are identified by their index, 0 to Len()-1, in the order of the powers given to [New]. The caller maps
// indexes to replicas and checks epochs and signatures. An index outside the range is an error of the calling code,
// never of a peer's message, so it panics.
//
// A [System] is immutable and may be shared. A [Set] and a [Votes] are not safe for concurrent use. Only constructors
// and Clone allocate memory.
package quorum

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// MembersMax is the largest number of members of a System.
	MembersMax = 1024
	// PowerMax is the largest total power. It keeps 2N and all sums from overflowing, and fits into the 53-bit integers
	// of JSON readers.
	PowerMax = 1 << 53
)

// Errors of New, wrapped with the invalid values.
var (
	ErrNoMembers      = errors.New("quorum: no members")
	ErrTooManyMembers = errors.New("quorum: too many members")
	ErrZeroPower      = errors.New("quorum: member without power")
	ErrTotalPower     = errors.New("quorum: total power too large")
)

// System is the voting power of a fixed list of members, with the thresholds that follow from the total N. With f =
// floor((N-1)/3), for every N:
//
//   - a quorum is what is left when f stays silent: Quorum = N - f, which is also floor(2N/3) + 1;
//   - two quorums share at least 2*Quorum - N = N - 2f >= Weak, so at least one correct member;
//   - Weak = f + 1 is the least power that faulty members alone cannot have.
//
// Its methods are safe for concurrent use.
type System struct {
	powers []uint64
	total  uint64
	f      uint64
}

// New makes a System of 1 to MembersMax members, each with a power of 1 or more, and a total power of at most PowerMax.
// It copies the slice. It accepts systems that tolerate no fault (N < 4); the caller can refuse them with
// [System.TolerantOfFaults].
func New(powers []uint64) (*System, error) {
	if i := slices.Index(powers, 0); i >= 0 && len(powers) <= MembersMax {
		return nil, fmt.Errorf("%w: index %d", ErrZeroPower, i)
	}
	return WithObservers(powers)
}

// WithObservers is like New, but accepts members with power 0 as long as one has more (spec G2).
func WithObservers(powers []uint64) (*System, error) {
	if len(powers) == 0 {
		return nil, ErrNoMembers
	}
	if len(powers) > MembersMax {
		return nil, fmt.Errorf("%w: %d, limit %d", ErrTooManyMembers, len(powers), MembersMax)
	}
	var total uint64
	for i, power := range powers {
		if power > PowerMax-total { // total <= PowerMax, so this cannot underflow
			return nil, fmt.Errorf("%w: exceeds %d at index %d", ErrTotalPower, uint64(PowerMax), i)
		}
		total += power
	}
	if total == 0 {
		return nil, fmt.Errorf("%w: there is no voter", ErrZeroPower)
	}
	return &System{powers: append([]uint64(nil), powers...), total: total, f: (total - 1) / 3}, nil
}

// Len returns the number of members.
func (s *System) Len() int { return len(s.powers) }

// Power returns the power of member i.
func (s *System) Power(i int) uint64 { return s.powers[i] }

// Total returns N, the power of all members.
func (s *System) Total() uint64 { return s.total }

// F returns f, the largest power that may be faulty: less than a third of Total.
func (s *System) F() uint64 { return s.f }

// Quorum returns the least power that is more than two thirds of Total.
func (s *System) Quorum() uint64 {
	return 2*s.total/3 + 1
}

// Weak returns f+1, the least power that always includes a correct member.
func (s *System) Weak() uint64 { return s.f + 1 }

// TolerantOfFaults reports whether f is at least 1. If it is 0 (N < 4), a single faulty member can fork the history,
// and "f+1 matching replies" is the reply of a single replica.
func (s *System) TolerantOfFaults() bool { return s.f > 0 }

// Reach sorts members by order and returns the length of the shortest prefix that has at least the power needed, or 0
// if all of them have less. If order puts higher votes first, the member at Reach-1 has the highest value that members
// of that power have voted for or exceeded.
func (s *System) Reach(needed uint64, members []int, order func(a, b int) int) int {
	slices.SortStableFunc(members, order)
	power := uint64(0)
	for k, i := range members {
		power += s.powers[i]
		if power >= needed {
			return k + 1
		}
	}
	return 0
}
