// Package backfill downloads and serves the ABCI heights that lie between a lagging replica's journal and the snapshot
// that it has received (ADR 075).
//
// The replica connects to its peers as a client, and asks with the engine's queries (fetch.go, serve.go). The snapshot
// has the block hash of the last missing height, and each height has that of the one before. So the replica downloads
// from the newest height to the oldest into a file (spool.go), and then reads that backwards.
package backfill

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	cmtcrypto "github.com/cometbft/cometbft/crypto"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A batch consists of the entries of consecutive heights, newest first, each after its length. It is sent in pieces.
const (
	batchTarget = 2 << 20  // a batch ends once this much of the journal has been read
	batchMax    = 40 << 20 // above batchTarget plus the largest height; a peer that sends more is faulty
	pieceMax    = 256 << 10
)

// The first byte of an answer.
const (
	answerBusy = iota // ask again
	answerMore        // a piece follows
	answerLast        // the last piece follows
)

// request asks for a piece of the batch that begins with the height Last, and does not go below First.
type request struct {
	Member      message.PublicKey
	Signature   [message.SignatureSize]byte // by Member, of the permit for the client that asks
	First, Last int64
	Offset      uint32
}

// permit returns what a member signs to let a client key fetch heights in its name.
func permit(g *chain.Genesis, client message.PublicKey) []byte {
	return slices.Concat([]byte("abci backfill permit"), g.Hash[:], client[:])
}

// encodeEntry returns the fields of a height that its block hash covers, apart from its number.
func encodeEntry(h *journal.Height) []byte {
	req := h.Request
	b := binary.AppendUvarint(make([]byte, 0, req.Size()), uint64(req.Time.Unix()))
	b = binary.AppendUvarint(b, uint64(req.Time.Nanosecond()))
	for _, field := range slices.Concat([][]byte{h.LastHash, req.ProposerAddress}, req.Txs) {
		b = journal.AppendField(b, field)
	}
	return b
}

// verifyEntry decodes an entry. It returns nil unless that has the given height and block hash. The result aliases b.
func verifyEntry(g *chain.Genesis, b []byte, height int64, hash []byte) *journal.Height {
	seconds, b, _ := journal.CutNumber(b) // after a failure b is empty, so the address is too
	nanos, b, _ := journal.CutNumber(b)
	lastHash, b, _ := journal.CutField(b)
	proposer, b, _ := journal.CutField(b)
	if len(proposer) != cmtcrypto.AddressSize { // a longer one could absorb the hash of a transaction
		return nil
	}
	req := &abci.RequestFinalizeBlock{Height: height, Hash: hash, Time: time.Unix(int64(seconds), int64(nanos)).UTC(), ProposerAddress: proposer}
	for len(b) > 0 {
		tx, rest, ok := journal.CutField(b)
		if !ok || len(req.Txs) == chain.TxsMax {
			return nil
		}
		req.Txs, b = append(req.Txs, tx), rest
	}
	h := &journal.Height{Request: req, LastHash: lastHash, TxHashes: journal.HashAll(req.Txs)}
	if !bytes.Equal(g.BlockHash(h), hash) {
		return nil
	}
	return h
}
