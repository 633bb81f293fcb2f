package chain

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The first byte of an operation says what it is. Those of packages agreed and turns begin with neither of these.
const (
	opProposal  = 'P'
	opSignature = 'S'
)

// TxsMax bounds the transactions of a proposal, and with that the memory that a Byzantine validator can make the
// application use for their results.
const TxsMax = 1 << 14

// Proposal is what a validator wants to become the next height. Its encoding is carried by turns.Part, or is
// an operation of its own on a chain that takes no turns.
type Proposal struct {
	// Only, unless it is 0, is the only height that the proposal may become. Validators set it in the empty proposals
	// of an idle chain, so that they make one height together. Turns ignore it.
	Only int64
	Txs  [][]byte
}

// proposalOverhead is the most that an encoded proposal exceeds the Size of its transactions.
const proposalOverhead = 1 + binary.MaxVarintLen64

// Size returns how much of a height's byte limit a transaction uses. It counts as CometBFT does.
func Size(tx []byte) int64 { return int64(1 + (bits.Len(uint(len(tx))|1)+6)/7 + len(tx)) }

func (p Proposal) size() (sum int64) {
	for _, tx := range p.Txs {
		sum += Size(tx)
	}
	return sum
}

// Encode returns the operation.
func (p Proposal) Encode() []byte {
	b := binary.AppendUvarint(append(make([]byte, 0, p.size()+proposalOverhead), opProposal), uint64(p.Only))
	for _, tx := range p.Txs {
		b = journal.AppendField(b, tx)
	}
	return b
}

// ParseProposal parses an operation. The transactions alias op.
func ParseProposal(op []byte) (p Proposal, ok bool) {
	if len(op) == 0 || op[0] != opProposal {
		return Proposal{}, false
	}
	only, op, ok := journal.CutNumber(op[1:])
	for ok && len(op) > 0 && len(p.Txs) < TxsMax {
		var tx []byte
		tx, op, ok = journal.CutField(op)
		p.Txs = append(p.Txs, tx)
	}
	if !ok || len(op) > 0 || only > math.MaxInt64 {
		return Proposal{}, false
	}
	p.Only = int64(only)
	return p, true
}

// Signature returns the operation by which a voter publishes its signature for the next change of members.
func Signature(sig []byte) []byte { return append([]byte{opSignature}, sig...) }

func parseSignature(op []byte) (sig []byte, ok bool) {
	if len(op) != 1+message.SignatureSize || op[0] != opSignature {
		return nil, false
	}
	return op[1:], true
}

// Verdict says what became of a proposal. On a chain that takes no turns, it is the first byte of the operation's result.
type Verdict byte

// The verdicts.
const (
	Accepted     Verdict = iota + 1 // it became a height
	Rejected                        // by ProcessProposal
	Malformed                       // it is no proposal
	NotValidator                    // its sender is not a validator
	TooLarge                        // it exceeds the consensus parameter max_bytes
	Superseded                      // its turn has ended, or another proposal became the only height that it was for
)

// String implements fmt.Stringer.
func (v Verdict) String() string {
	names := [...]string{
		Accepted: "accepted", Rejected: "rejected by ProcessProposal", Malformed: "ignored as malformed",
		NotValidator: "ignored because its sender is not a validator", TooLarge: "ignored because it exceeds max_bytes",
		Superseded: "ignored because another proposal took its height",
	}
	if v == 0 || int(v) >= len(names) {
		return fmt.Sprintf("verdict %d", v)
	}
	return names[v]
}

// Outcome is the result of a proposal. The fields after Verdict are set if it was accepted.
type Outcome struct {
	Verdict              Verdict
	Height               int64
	ResultsHash, AppHash []byte
}

func (o Outcome) encode() []byte {
	b := binary.AppendUvarint([]byte{byte(o.Verdict)}, uint64(o.Height))
	return append(journal.AppendField(b, o.ResultsHash), o.AppHash...)
}

// ParseOutcome parses the result of a proposal. Other results give the zero Outcome.
func ParseOutcome(result []byte) Outcome {
	if len(result) == 0 {
		return Outcome{}
	}
	height, rest, _ := journal.CutNumber(result[1:])
	results, appHash, _ := journal.CutField(rest)
	return Outcome{Verdict(result[0]), int64(height), results, appHash}
}
