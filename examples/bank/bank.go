// Package bank is a small example application to test with package adversary. Money moves between accounts in two
// steps: it is put on hold, and then released to the recipient. docs/testing.md plants a bug in it and shows the
// report.
package bank

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Accounts is the number of accounts, and Opening is the initial balance of each.
const (
	Accounts = 8
	Opening  = 100
)

// Bank is the replicated state.
type Bank struct {
	Balance [Accounts]int64
	OnHold  [Accounts]int64 // debited, but not yet credited
}

// New returns a bank in its initial state.
func New() *Bank {
	b := &Bank{}
	for i := range b.Balance {
		b.Balance[i] = Opening
	}
	return b
}

// Kind says what an operation does.
type Kind byte

// The operations.
const (
	Hold    Kind = iota // moves amount from the balance of account from to its hold
	Release             // credits everything that account from has on hold to account to
)

// Encode returns an operation as bytes.
func Encode(k Kind, from, to, amount byte) []byte { return []byte{byte(k), from, to, amount} }

// Execute implements pbft.Application. It rejects malformed operations, because clients and a Byzantine primary can
// submit any bytes.
func (b *Bank) Execute(block *pbft.Block) [][]byte {
	out := make([][]byte, len(block.Ops))
	for i := range block.Ops {
		out[i] = []byte(b.apply(block.Ops[i].Data))
	}
	return out
}

func (b *Bank) apply(op []byte) string {
	if len(op) != 4 || op[0] > byte(Release) || op[1] >= Accounts || op[2] >= Accounts {
		return "refused: malformed"
	}
	from, to, amount := op[1], op[2], int64(op[3])
	if Kind(op[0]) == Release {
		sum := b.OnHold[from]
		b.OnHold[from] = 0
		b.Balance[to] += sum
		return fmt.Sprint("released ", sum)
	}
	if b.Balance[from] < amount {
		return "refused: not enough"
	}
	b.Balance[from] -= amount
	b.OnHold[from] += amount
	return fmt.Sprint("held ", amount)
}

// Total returns the sum of all balances and holds.
func (b *Bank) Total() (sum int64) {
	for i := range b.Balance {
		sum += b.Balance[i] + b.OnHold[i]
	}
	return sum
}

// Digest implements pbft.Application.
func (b *Bank) Digest() pbft.Digest {
	buf := make([]byte, 0, 16*Accounts)
	for i := range b.Balance {
		buf = binary.BigEndian.AppendUint64(buf, uint64(b.Balance[i]))
		buf = binary.BigEndian.AppendUint64(buf, uint64(b.OnHold[i]))
	}
	return sha256.Sum256(buf)
}

// Snapshot implements pbft.Snapshotter.
func (b *Bank) Snapshot(w io.Writer) error { return json.NewEncoder(w).Encode(b) }

// Restore implements pbft.Snapshotter.
func (b *Bank) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(b) }

// DescribeOp implements pbft.Describer, so that test reports show an operation in words instead of four bytes.
func (b *Bank) DescribeOp(op []byte) string {
	switch {
	case len(op) != 4:
		return ""
	case Kind(op[0]) == Release:
		return fmt.Sprintf("release the hold of account %d to account %d", op[1], op[2])
	}
	return fmt.Sprintf("hold %d from account %d", op[3], op[1])
}
