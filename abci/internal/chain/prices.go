package chain

import (
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// The engine verifies, orders and stores an operation even if the schedule ignores it. These are high estimates for that.
	operationPrice = 200 * time.Microsecond
	bytePrice      = 20 * time.Nanosecond

	// allowance is what a member may send for free between two proposals. A correct validator sends a few reports, and
	// may lose the race for an open turn with a short proposal.
	allowance = 6*operationPrice + (64<<10)*bytePrice
)

// ledger prices requests by how far they exceed what a correct validator sends. The primary gives each source a small, fixed
// share of that excess (spec T12).
//
// A proposal in its sender's turn is free, whatever its size, and each proposal renews every member's allowance. The free
// rate thus grows with the rate of heights, and suits machines of any speed. The ledger is not replicated, and only the
// engine's executor uses it.
type ledger struct {
	members  *message.Members
	spent    map[message.PublicKey]time.Duration // of the members' allowances
	proposed map[message.PublicKey]time.Duration // the price of the free proposals in the current block
}

func newLedger() ledger {
	return ledger{spent: make(map[message.PublicKey]time.Duration), proposed: make(map[message.PublicKey]time.Duration)}
}

func priceOf(operations, bytes int) time.Duration {
	return time.Duration(operations)*operationPrice + time.Duration(bytes)*bytePrice
}

// beginBlock forgets the proposals of the block before, which the engine does not price if it has only replayed it.
func (l *ledger) beginBlock(members *message.Members) {
	l.members = members
	clear(l.proposed)
}

// exempt makes a proposal, or a part of one, free.
func (l *ledger) exempt(from message.PublicKey, op []byte) { l.proposed[from] += priceOf(1, len(op)) }

func (l *ledger) renewAllowances() { clear(l.spent) }

// price returns the excess of a request in the block that was executed last.
func (l *ledger) price(r *message.Request) time.Duration {
	price := priceOf(max(r.Count(), 1), len(r.Op))
	if l.members == nil || l.members.IndexOfKey(r.Client) < 0 {
		return price
	}
	exempt := min(price, l.proposed[r.Client])
	l.proposed[r.Client] -= exempt
	allowed := min(price-exempt, allowance-l.spent[r.Client])
	l.spent[r.Client] += allowed
	return price - exempt - allowed
}

// TwothirdsPrice gives the engine the function that it calls for each request of a block, after Execute.
func (m *Machine) TwothirdsPrice() func(*message.Request) time.Duration { return m.ledger.price }
