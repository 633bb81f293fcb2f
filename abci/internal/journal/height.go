package journal

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Hash identifies a transaction. It is the SHA-256 of its bytes, as in CometBFT.
type Hash = [sha256.Size]byte

// Position is the place of an operation in the engine's log.
type Position struct {
	Seq message.Seq // of the block
	Op  int         // the index among the operations that the block executes
}

// Before reports whether p comes before q in the log.
func (p Position) Before(q Position) bool { return p.Seq < q.Seq || p.Seq == q.Seq && p.Op < q.Op }

// Height is one height of the chain: an accepted proposal and its outcome. It must not be modified once it is shared.
type Height struct {
	At       Position // of the proposal; zero if the height came from a snapshot
	Request  *abci.RequestFinalizeBlock
	Response *abci.ResponseFinalizeBlock // without results and events unless HasResults is true
	TxHashes []Hash                      // of Request.Txs

	LastHash, LastAppHash []byte // of the previous height
	ValidatorsHash        []byte
	ResultsHash           []byte // covers the code, the data and the gas of this height's transactions

	bare bool // the response is that of Canonical, which the number of results cannot show without transactions
}

// HashAll returns the hashes of transactions.
func HashAll(txs [][]byte) []Hash {
	hashes := make([]Hash, len(txs))
	for i, tx := range txs {
		hashes[i] = sha256.Sum256(tx)
	}
	return hashes
}

// HasResults reports whether the response has its results and events. They are missing if they were too large for the
// journal, or if the height came from a snapshot and the application had executed it before.
func (h *Height) HasResults() bool { return !h.bare && len(h.Response.TxResults) == len(h.Request.Txs) }

// SetResponse replaces the response by a complete one.
func (h *Height) SetResponse(res *abci.ResponseFinalizeBlock) { h.Response, h.bare = res, false }

// looksBare reports whether the encoding of a height leaves open if its events are missing.
func (h *Height) looksBare() bool { return h.At == Position{} && len(h.Request.Txs) == 0 }

// Canonical returns a copy without the parts that may differ between replicas.
func (h *Height) Canonical() *Height {
	c := *h
	c.At, c.Response = Position{}, &abci.ResponseFinalizeBlock{AppHash: h.Response.AppHash}
	return &c
}

// heightFormat is the first byte of an encoded Height.
const heightFormat = 1

// AppendTo appends the format, the position, and then each other field after its length. Numbers are unsigned varints.
func (h *Height) AppendTo(b []byte) ([]byte, error) {
	messages := []sizedMessage{h.Request, h.Response}
	sizes := []int{h.Request.Size(), h.Response.Size()}
	b = append(slices.Grow(b, sizes[0]+sizes[1]+256), heightFormat)
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(h.At.Seq)), uint64(h.At.Op))
	for _, field := range [][]byte{h.LastHash, h.LastAppHash, h.ValidatorsHash, h.ResultsHash} {
		b = AppendField(b, field)
	}
	for i, size := range sizes {
		b = slices.Grow(binary.AppendUvarint(b, uint64(size)), size)
		b = b[:len(b)+size]
		if _, err := messages[i].MarshalToSizedBuffer(b[len(b)-size:]); err != nil {
			return nil, fmt.Errorf("encode height %d: %w", h.Request.Height, err)
		}
	}
	return b, nil
}

type sizedMessage interface{ MarshalToSizedBuffer([]byte) (int, error) }

var errMalformed = errors.New("a stored height is malformed or was written by a later release")

// DecodeHeight is the inverse of AppendTo. The result aliases b.
func DecodeHeight(b []byte) (*Height, error) {
	if len(b) == 0 || b[0] != heightFormat {
		return nil, errMalformed
	}
	seq, b, ok1 := CutNumber(b[1:])
	op, b, ok2 := CutNumber(b)
	if !ok1 || !ok2 || op > 1<<30 {
		return nil, errMalformed
	}
	h := &Height{At: Position{message.Seq(seq), int(op)}, Request: new(abci.RequestFinalizeBlock), Response: new(abci.ResponseFinalizeBlock)}
	var request, response []byte
	for _, field := range []*[]byte{&h.LastHash, &h.LastAppHash, &h.ValidatorsHash, &h.ResultsHash, &request, &response} {
		var ok bool
		if *field, b, ok = CutField(b); !ok {
			return nil, errMalformed
		}
	}
	if len(b) > 0 || h.Request.Unmarshal(request) != nil || h.Response.Unmarshal(response) != nil {
		return nil, errMalformed
	}
	h.TxHashes, h.bare = HashAll(h.Request.Txs), h.looksBare()
	return h, nil
}

// AppendField appends the length of a field and the field.
func AppendField(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// CutField splits what AppendField has appended from the front of b.
func CutField(b []byte) (field, rest []byte, ok bool) {
	n, b, ok := CutNumber(b)
	if !ok || n > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}

// CutNumber splits an unsigned varint from the front of b.
func CutNumber(b []byte) (n uint64, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 {
		return 0, nil, false
	}
	return n, b[size:], true
}
