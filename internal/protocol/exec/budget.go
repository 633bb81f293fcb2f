package exec

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// The budget of a block (spec X14). These numbers decide outcomes, so they belong to the feature level.
const (
	// AllowanceFactor is how many times its length in a bundle an operation may write and return by itself.
	AllowanceFactor = 64
	// SharedBytes is what the operations of a block share beyond their allowances.
	SharedBytes = 32 << 20
	// cacheDivisor divides the room in the reply cache, so that a client leaves most of it to those that come later.
	cacheDivisor = 4

	lengthBytes = 4       // precede an operation in a bundle
	chargeMax   = 1 << 30 // a larger charge has no other effect, and could overflow the sums
)

// ChargeFilter gets a charge of the operation at a position of its block, and returns the amounts that count instead.
type ChargeFilter func(position, written, result int) (int, int)

// FilterCharges passes each charge in a *pbft.Block through a filter. Package pbft sets it, for package adversary.
var FilterCharges func(block any, filter ChargeFilter)

// AwaitTime postpones the current operation of a *pbft.Budget, because it needs the members' first clock readings. It reports
// whether that is possible. Package pbft sets it, for package state.
var AwaitTime func(budget any) bool

// ReplyCache is the part of session.Table that a Budget reads.
type ReplyCache interface {
	ReplyRoom() int
	CachedBytes(id message.SessionID) int
}

// Budget decides which operations of one block are postponed (spec X14). It grants or refuses the shared bytes when an
// operation first needs them, and lets that operation finish whatever it takes. So none is too large, and a refused one
// has wasted little.
type Budget struct {
	batch Batch

	accounts map[message.PublicKey]account // of the clients that have needed shared bytes
	used     int64                         // the shared bytes that all of them have used
	returned int64                         // the bytes of their long results

	// These are computed when they are first needed.
	room   *int64
	chosen *message.PublicKey

	op operation
}

// account is what one client has used in the block.
type account struct {
	used, returned int64
	refused        bool
}

// operation is the state of the operation that is being executed.
type operation struct {
	client            message.PublicKey
	session           message.SessionID
	allowance         int64
	charged, returned int64
	refused           bool
}

// shared returns how many of the shared bytes the operation needs.
func (o *operation) shared() int64 { return max(o.charged-o.allowance, 0) }

// long returns the length of the result if that alone exceeds the allowance, and otherwise 0.
func (o *operation) long() int64 {
	if o.returned <= o.allowance {
		return 0
	}
	return o.returned
}

// NewBudget returns the budget of a block. A batch without a Cache sets long results no limit of their own.
func NewBudget(b Batch) Budget { return Budget{batch: b} }

// Begin begins the next operation, which has size bytes. It returns false if the operation is postponed because an
// earlier one of its client was. That keeps the operations of a bundle in order.
func (b *Budget) Begin(client message.PublicKey, id message.SessionID, size int) bool {
	b.book()
	b.op = operation{client: client, session: id, allowance: AllowanceFactor * int64(lengthBytes+size)}
	b.op.refused = b.accounts != nil && b.accounts[client].refused
	return !b.op.refused
}

// book adds the last operation to the accounts. They do not change during an operation, and so neither do the decisions
// about it.
func (b *Budget) book() {
	op := &b.op
	if op.shared() == 0 && !op.refused {
		return
	}
	if b.accounts == nil {
		b.accounts = make(map[message.PublicKey]account)
	}
	a := b.accounts[op.client]
	b.accounts[op.client] = account{used: a.used + op.shared(), returned: a.returned + op.long(), refused: op.refused}
	b.used += op.shared()
	b.returned += op.long()
}

// Charge adds bytes to what the operation writes and returns. It reports false if the operation is postponed.
func (b *Budget) Charge(written, result int) bool {
	next := b.op
	next.charged += bounded(written) + bounded(result)
	next.returned += bounded(result)
	if next.refused || next.shared() > 0 && !b.mayShare() || next.long() > 0 && !b.mayCache() {
		b.op.refused = true
		return false
	}
	b.op = next
	return true
}

func bounded(n int) int64 { return int64(min(max(n, 0), chargeMax)) }

// Refuse postpones the operation, whatever it has been charged.
func (b *Budget) Refuse() { b.op.refused = true }

// Exempt lets the operation go on although Charge has refused it.
func (b *Budget) Exempt() { b.op.refused = false }

// Postponed reports whether the operation is postponed.
func (b *Budget) Postponed() bool { return b.op.refused }

// mayShare reports whether the operation may use the shared bytes. Its client must have used less than is left, so a
// greedy one leaves some to the others. The chosen client gets one operation even if nothing is left.
func (b *Budget) mayShare() bool {
	used := b.accounts[b.op.client].used
	return used < SharedBytes-b.used || used == 0 && b.op.client == b.chosenClient()
}

// chosenClient draws one of the block's clients by lot. Neither the position nor the number of its requests matters.
func (b *Budget) chosenClient() message.PublicKey {
	if b.chosen != nil {
		return *b.chosen
	}
	b.chosen = new(message.PublicKey)
	var highest [sha256.Size]byte
	for i := range b.batch.Requests {
		client := b.batch.Requests[i].Client
		lot := sha256.Sum256(slices.Concat(b.batch.Point.Chain[:], client[:]))
		if bytes.Compare(lot[:], highest[:]) > 0 {
			highest, *b.chosen = lot, client
		}
	}
	return *b.chosen
}

// mayCache reports whether the operation may return a long result. Its client fetches that from the reply cache, which
// would drop it if further blocks added results faster than the client reads them. A client that has read all its
// results always gets another.
func (b *Budget) mayCache() bool {
	cache := b.batch.Cache
	if cache == nil {
		return true
	}
	if b.room == nil {
		b.room = new(int64(cache.ReplyRoom()))
	}
	unread := int64(cache.CachedBytes(b.op.session)) + b.accounts[b.op.client].returned
	return unread <= max(*b.room-b.returned, 0)/cacheDivisor
}

// Offered yields each operation that the application was given, and whether it was postponed.
func (b Batch) Offered(yield func(op []byte, postponed bool) bool) {
	for i := range b.Requests {
		o := &b.Outcomes[i]
		if o.Verdict != session.Execute {
			continue
		}
		index := 0
		for op := range b.Requests[i].Ops() {
			if !yield(op, o.Postponed && index >= int(o.Executed)) {
				return
			}
			index++
		}
	}
}

// Postponed returns the positions of the postponed operations among the offered ones.
func (b Batch) Postponed() (positions []int) {
	if !slices.ContainsFunc(b.Outcomes, func(o session.Outcome) bool { return o.Postponed }) {
		return nil
	}
	position := 0
	for _, postponed := range b.Offered {
		if postponed {
			positions = append(positions, position)
		}
		position++
	}
	return positions
}

// Postpone notes the postponed operations in the batch's outcomes, and returns the results of the others. Both lists
// have an element for each operation, except that postponed is nil if there is none.
func (b Batch) Postpone(results [][]byte, postponed []bool) [][]byte {
	if postponed == nil || len(results) != b.Operations() {
		return results // the session table refuses a wrong number of results
	}
	var kept [][]byte
	for i := range b.Requests {
		o := &b.Outcomes[i]
		if o.Verdict != session.Execute {
			continue
		}
		count := b.Requests[i].Count()
		executed := count
		if first := slices.Index(postponed[:count], true); first >= 0 {
			executed = first
			o.Postponed, o.Executed = true, uint8(first)
		}
		kept = append(kept, results[:executed]...)
		results, postponed = results[count:], postponed[count:]
	}
	return kept
}
