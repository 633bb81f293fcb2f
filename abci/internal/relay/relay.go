// Package relay defines the call with which a gateway copies its queue of transactions into a validator's mempool (ADR
// 074). Each call lists the whole queue, oldest first, and the reply has a report for each item. The validator keeps no
// session, so a call may be lost, repeated or late, and either side may restart.
package relay

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

const (
	// ItemsMax bounds the items of a call.
	ItemsMax = 4096
	// BytesMax bounds the transactions in a gateway's queue.
	BytesMax = 64 << 20
	// OffersMax bounds the items of a call that have a transaction.
	OffersMax = 256
	// ItemOverhead bounds the bytes that an item takes apart from its transaction.
	ItemOverhead = 1 + binary.MaxVarintLen64 + 1 + len(journal.Hash{})
	// textBytesMax bounds the log and the codespace of a report. The rest is cut off.
	textBytesMax = 2048
)

// Item is a transaction in a gateway's queue.
type Item struct {
	Hash journal.Hash
	// Tx is nil if the gateway only asks for a report.
	Tx []byte
	// Since is a height that was committed before the gateway got the transaction. A validator does not take a
	// transaction that was executed above it, whatever the result was.
	Since int64
	// Ordered forbids the validator to take a later item unless this one is held or executed.
	Ordered bool
}

// State says what has become of an item at a validator.
type State byte

// The states of an item.
const (
	Missing  State = iota // it is not in the mempool, and may be offered again
	Full                  // like Missing, because the mempool has no space
	Held                  // it is in the mempool
	Executed              // it is in a height above Since
	Refused               // it was refused or dropped
)

// Report is a validator's answer about an item.
type Report struct {
	State  State
	Height int64 // of the last execution, if the state is Executed

	// These say why the item was refused. The code is 0 unless the first call of CheckTx has refused it.
	Code           uint32
	Codespace, Log string
}

// Taken reports whether the item is held or executed.
func (r Report) Taken() bool { return r.State == Held || r.State == Executed }

// The flags of an encoded item.
const (
	ordered = 1 << iota
	offered
)

var errMalformed = errors.New("the list is malformed or too long")

// EncodeItems writes the flags, the height, and the transaction or else the hash of each item.
func EncodeItems(items []Item) (b []byte) {
	for i := range items {
		it := &items[i]
		flags, field := byte(0), it.Hash[:]
		if it.Tx != nil {
			flags, field = offered, it.Tx
		}
		if it.Ordered {
			flags |= ordered
		}
		b = journal.AppendField(binary.AppendUvarint(append(b, flags), uint64(it.Since)), field)
	}
	return b
}

// DecodeItems is the inverse of EncodeItems. The transactions alias b.
func DecodeItems(b []byte) (items []Item, err error) {
	offers := 0
	for r := (reader{rest: b}); len(r.rest) > 0; {
		flags, since, field := r.number(ordered|offered), r.number(math.MaxInt64), r.field(len(b))
		it := Item{Since: int64(since), Ordered: flags&ordered != 0}
		switch {
		case r.failed || len(items) == ItemsMax:
			return nil, errMalformed
		case flags&offered != 0 && offers < OffersMax:
			it.Tx, it.Hash, offers = field, sha256.Sum256(field), offers+1
		case flags&offered == 0 && len(field) == len(it.Hash):
			it.Hash = journal.Hash(field)
		default:
			return nil, errMalformed
		}
		items = append(items, it)
	}
	return items, nil
}

// EncodeReports writes the fields of each report in their order.
func EncodeReports(reports []Report) (b []byte) {
	for _, r := range reports {
		b = binary.AppendUvarint(binary.AppendUvarint(append(b, byte(r.State)), uint64(r.Height)), uint64(r.Code))
		for _, text := range []string{r.Codespace, r.Log} {
			b = journal.AppendField(b, []byte(text[:min(len(text), textBytesMax)]))
		}
	}
	return b
}

// DecodeReports is the inverse of EncodeReports. It fails unless there are exactly n.
func DecodeReports(b []byte, n int) ([]Report, error) {
	reports, r := make([]Report, n), reader{rest: b}
	for i := range reports {
		reports[i] = Report{
			State: State(r.number(uint64(Refused))), Height: int64(r.number(math.MaxInt64)), Code: uint32(r.number(math.MaxUint32)),
			Codespace: string(r.field(textBytesMax)), Log: string(r.field(textBytesMax)),
		}
	}
	if r.failed || len(r.rest) > 0 {
		return nil, errMalformed
	}
	return reports, nil
}

// reader remembers whether any value was missing or above its limit.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) number(limit uint64) uint64 {
	n, rest, ok := journal.CutNumber(r.rest)
	r.rest, r.failed = rest, r.failed || !ok || n > limit
	return n
}

func (r *reader) field(limit int) []byte {
	field, rest, ok := journal.CutField(r.rest)
	r.rest, r.failed = rest, r.failed || !ok || len(field) > limit
	return field
}
