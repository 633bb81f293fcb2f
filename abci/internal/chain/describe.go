package chain

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
)

var _ interface {
	pbft.Describer
	pbft.ResultDescriber
	pbft.StateDescriber
} = (*Machine)(nil)

// Limits that keep a description within the 200 bytes that the engine shows.
const (
	txsShown   = 3
	bytesShown = 40 // of a transaction
	startShown = 29 // of a longer one, which leaves room for its hash
	hashShown  = 8
)

// DescribeOp implements pbft.Describer. It leaves clock readings to the engine, because they are text.
func (*Machine) DescribeOp(op []byte) string {
	if _, ok := parseSignature(op); ok {
		return "a signature for a change of members"
	}
	if r, ok := turns.ParseReport(op); ok {
		return fmt.Sprintf("a report: state %s after %d proposals, has waited %v in turn %d, claims a turn: %t", DescribeHash(r.State[:]), r.Proposals, turns.Wait(r.Steps), r.Turn, r.Claims)
	}
	if part, ok := turns.ParsePart(op); ok {
		op = part.Bytes
		if part.Count > 1 {
			return fmt.Sprintf("part %d of %d of the proposal for turn %d", part.Index+1, part.Count, part.Turn)
		}
	}
	p, ok := ParseProposal(op)
	switch {
	case !ok:
		return ""
	case len(p.Txs) == 0:
		return "an empty proposal"
	}
	return DescribeTxs(p.Txs) + " in a proposal"
}

// DescribeTxs lists the first transactions.
func DescribeTxs(txs [][]byte) string {
	var list []string
	for _, tx := range txs[:min(len(txs), txsShown)] {
		list = append(list, DescribeBytes(tx))
	}
	if more := len(txs) - txsShown; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(list, ", "), more)
	}
	return strings.Join(list, ", ")
}

// DescribeBytes shows the first bytes of a transaction or of a result's data, as text or in hex. If there are more, it
// adds the start of the SHA-256, by which CometBFT identifies a transaction.
func DescribeBytes(b []byte) string {
	if len(b) > bytesShown {
		return fmt.Sprintf("%s... (%.4x)", pbft.DescribeOp(nil, b[:startShown]), sha256.Sum256(b))
	}
	return pbft.DescribeOp(nil, b)
}

// DescribeHash shows the first bytes of a hash.
func DescribeHash(hash []byte) string {
	switch {
	case len(hash) == 0:
		return "(empty)"
	case len(hash) > hashShown:
		return fmt.Sprintf("%X...", hash[:hashShown])
	}
	return fmt.Sprintf("%X", hash)
}

// DescribeResult implements pbft.ResultDescriber.
func (*Machine) DescribeResult(_, result []byte) string {
	switch o := ParseOutcome(result); o.Verdict {
	case 0:
		return "no result"
	case Accepted:
		return fmt.Sprintf("height %d, app hash %s, results hash %s", o.Height, DescribeHash(o.AppHash), DescribeHash(o.ResultsHash))
	default:
		return o.Verdict.String()
	}
}

// DescribeState implements pbft.StateDescriber. It has a line for each part of the state that the application decides.
func (m *Machine) DescribeState() string {
	v := m.View()
	if !v.Initialized() {
		return "before InitChain\n"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "height %d at %s\n", v.Height, v.Time.Format(time.RFC3339Nano))
	fmt.Fprintf(&b, "app hash %X\n", v.AppHash)
	fmt.Fprintf(&b, "hash of all results and app hashes %s\n", DescribeHash(v.History))
	for _, each := range v.Next.List() {
		fmt.Fprintf(&b, "validator %s has power %d\n", crypto.FormatPublic(each.Key), each.Power)
	}
	p := v.Params
	fmt.Fprintf(&b, "block parameters %+v\nevidence parameters %+v\nvalidator parameters %+v\napp version %d\n", p.Block, p.Evidence, p.Validator, p.Version.App)
	return b.String()
}
