package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// powers is the voting power of each replica in one epoch. It does not use package quorum, because that package is
// under test (spec M1).
type powers []int

// powers returns the powers in an epoch with these voters.
func (s *Scenario) powers(voters []int) powers {
	p := make(powers, max(s.Replicas, 0))
	for r := range p {
		if !slices.Contains(voters, r) {
			continue
		}
		p[r] = 1
		if slices.Contains(s.Heavy, r) {
			p[r] = 2
		}
	}
	return p
}

// powerIf returns the power of the voters for which a condition holds.
func (p powers) powerIf(holds func(r int) bool) (sum int) {
	for r, power := range p {
		if power > 0 && holds(r) {
			sum += power
		}
	}
	return sum
}

func (p powers) powerOf(list []int) int {
	return p.powerIf(func(r int) bool { return slices.Contains(list, r) })
}

func (p powers) signedBy(votes []message.CertVote) (sum int) {
	for i := range votes {
		sum += p[votes[i].Signer]
	}
	return sum
}

func (p powers) total() int  { return p.powerIf(func(int) bool { return true }) }
func (p powers) quorum() int { return 2*p.total()/3 + 1 }
func (p powers) weak() int   { return (p.total()-1)/3 + 1 }

// tolerates reports whether the failed replicas have a power of at most f.
func (p powers) tolerates(failed []int) bool { return p.powerOf(failed) < p.weak() }

// reachedByWeak returns the highest value that a weak quorum has reached without the replica except, or 0.
func reachedByWeak[T ~uint64](p powers, except int, value func(r int) T) (most T) {
	weak := p.weak()
	for r, power := range p {
		if power > 0 && value(r) > most && p.powerIf(func(i int) bool { return i != except && value(i) >= value(r) }) >= weak {
			most = value(r)
		}
	}
	return most
}
