package solo

import (
	"maps"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// All replicas of a cluster would agree on the effects of a postponed operation (spec X14). This trial therefore
// compares a replica that postpones an operation with one that never gets it. It takes the last of several operations,
// so that the others keep their positions and neither block is empty.
const postponed Cause = "postpone"

func postpones(s *search) bool { return s.tally.get(postponements) > 0 }

// postponeLast executes a block of that trial on both replicas.
func (p *play) postponeLast(ops []step) [2][][]byte {
	p.one.budget, p.two.budget = new(budget), new(budget)
	if len(ops) > 1 && treated(ops) {
		p.two.budget.refuse = p.refuse
	}
	p.at = p.two
	two := p.two.execute(p.seq, ops, false)
	kept := len(ops)
	if p.two.budget.refused && slices.Contains(p.two.postponed, kept-1) { // one that waits for the time has an effect
		p.tally.add(postponements)
		kept--
	}
	p.at = p.one
	one := p.one.execute(p.seq, ops[:kept], false)
	p.one.numbers = maps.Clone(p.two.numbers)
	return [2][][]byte{append(one, two[kept:]...), two}
}

// budget refuses one charge in a block. It poses as a full reply cache, and turns that charge into a long result.
type budget struct {
	refuse  int // which of the last operation's charges, counted from 1; 0 means none
	refused bool
}

func (*budget) ReplyRoom() int                    { return 0 }
func (*budget) CachedBytes(message.SessionID) int { return 1 }

// filter returns the filter for the charges in a block. It spares an operation that the application has moved.
func (b *budget) filter(ops []pbft.Op) exec.ChargeFilter {
	last, charges := ops[len(ops)-1], 0
	return func(i, written, result int) (int, int) {
		if i != len(ops)-1 || ops[i].Session != last.Session || ops[i].Number != last.Number || max(written, result) <= 0 {
			return 0, 0
		}
		charges++
		if charges != b.refuse {
			return 0, 0
		}
		b.refused = true
		return 0, math.MaxInt
	}
}
