package rpc

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cometbft/cometbft/crypto/merkle"
	"github.com/cometbft/cometbft/libs/pubsub/query/syntax"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// searchHeightsMax bounds the range of a search without events, which reads each height in it. A wider one is refused.
const searchHeightsMax = 100

// search is a call of tx_search.
type search struct {
	hash              []byte       // or nil
	first, last       int64        // heights
	events            syntax.Query // the other conditions
	page              page
	prove, descending bool
}

// bindSearch answers a search by hash with the route tx, which a replica also serves without an index.
func bindSearch(p *params) action {
	var s search
	c := parseRead(p, Committed, func(p *params) answer {
		s = parseSearch(p)
		return s.byHeight
	})
	if s.hash != nil {
		return s.byHash
	}
	if s.events != nil {
		c.answer, c.search = s.byEvents, &s
	}
	return c.run
}

func parseSearch(p *params) search {
	order := p.text("order_by")
	p.check("order_by", order == "" || order == "asc" || order == "desc", `"asc" or "desc"`)
	s := search{last: math.MaxInt64, page: p.page(), prove: p.flag("prove"), descending: order == "desc"}
	_, q := p.query()
	for _, c := range q.Syntax() {
		if c.Tag != types.TxHashKey && c.Tag != types.TxHeightKey {
			s.events = append(s.events, c)
			p.check("query", !comparesTimes(c), "without ranges of dates or times, which CometBFT's indexer never matches")
			continue
		}
		p.check("query", s.narrow(c), "made of conditions on events, comparisons of tx.height with whole numbers, or one tx.hash='HASH' with 64 hex digits")
	}
	p.check("query", s.hash == nil || s.events == nil, "a search either by tx.hash or by events")
	return s
}

func comparesTimes(c syntax.Condition) bool {
	return c.Op != syntax.TEq && c.Arg != nil && (c.Arg.Type == syntax.TDate || c.Arg.Type == syntax.TTime)
}

// narrow adds a condition on the hash or the height to the search, and reports whether it is supported.
func (s *search) narrow(c syntax.Condition) bool {
	if c.Tag == types.TxHashKey && c.Op == syntax.TEq && s.hash == nil {
		var err error
		s.hash, err = hex.DecodeString(c.Arg.Value())
		return err == nil && len(s.hash) == sha256.Size
	}
	n, err := strconv.ParseInt(c.Arg.Value(), 10, 64)
	switch c.Op {
	case syntax.TEq:
		s.first, s.last = max(s.first, n), min(s.last, n)
	case syntax.TGeq:
		s.first = max(s.first, n)
	case syntax.TGt:
		s.first = max(s.first, n, n+1) // the sum may overflow
	case syntax.TLeq:
		s.last = min(s.last, n)
	case syntax.TLt:
		s.last = min(s.last, n-1)
	default:
		return false
	}
	return c.Tag == types.TxHeightKey && err == nil && n >= 0
}

func (s search) byHash(ctx context.Context, b Backend) (any, error) {
	res := &ctypes.ResultTxSearch{Txs: []*ctypes.ResultTx{}}
	tx, err := b.Tx(ctx, journal.Hash(s.hash), s.prove)
	if err != nil && !strings.HasPrefix(err.Error(), fmt.Sprintf("tx (%X) %v", s.hash, journal.ErrNoTx)) { // a gateway has only the text
		return nil, err
	}
	if err == nil && s.first <= tx.Height && tx.Height <= s.last {
		res.Txs, res.TotalCount = append(res.Txs, tx), 1
	}
	return res, s.page.check(res.TotalCount)
}

// byHeight fails if the replica lacks one of the heights, because a part of the result would look like all of it.
func (s search) byHeight(ctx context.Context, from source) (any, error) {
	first, last := max(s.first, from.Genesis().InitialHeight), min(s.last, from.height)
	if last-first >= searchHeightsMax {
		return nil, fmt.Errorf("the query covers the heights %d to %d; search at most %d at a time", first, last, searchHeightsMax)
	}
	res, size := &ctypes.ResultTxSearch{Txs: []*ctypes.ResultTx{}}, 0
	for _, height := range s.ordered(first, last) {
		h, err := from.results(ctx, height)
		if err != nil {
			return nil, err
		}
		result := txResults(h, s.prove)
		for _, i := range s.ordered(0, int64(len(h.TxHashes))-1) {
			if s.page.has(res.TotalCount) {
				tx := result(int(i))
				res.Txs, size = append(res.Txs, tx), size+txSize(tx)
			}
			res.TotalCount++
		}
		if size > ReplyBytesMax {
			return nil, errReplySize
		}
	}
	return res, s.page.check(res.TotalCount)
}

// ordered returns the numbers from first to last in the order of the search.
func (s search) ordered(first, last int64) (all []int64) {
	for i := first; i <= last; i++ {
		all = append(all, i)
	}
	if s.descending {
		slices.Reverse(all)
	}
	return all
}

// txResults returns a function that describes the transaction at an index of a height, which must have its results.
func txResults(h *journal.Height, prove bool) func(int) *ctypes.ResultTx {
	tree := sync.OnceValues(func() ([]byte, []*merkle.Proof) { return merkle.ProofsFromByteSlices(leaves(h)) })
	return func(i int) *ctypes.ResultTx {
		hash := h.TxHashes[i]
		res := &ctypes.ResultTx{Hash: hash[:], Height: h.Request.Height, Index: uint32(i), TxResult: *h.Response.TxResults[i], Tx: h.Request.Txs[i]}
		if prove {
			root, proofs := tree()
			res.Proof = types.TxProof{RootHash: root, Data: res.Tx, Proof: *proofs[i]}
		}
		return res
	}
}

// leaves returns the leaves of the Merkle tree whose root is the data hash of a height.
func leaves(h *journal.Height) [][]byte {
	all := make([][]byte, len(h.TxHashes))
	for i := range all {
		all[i] = h.TxHashes[i][:]
	}
	return all
}

func txSize(tx *ctypes.ResultTx) int { return len(tx.Tx) + len(tx.Proof.Data) + tx.TxResult.Size() }
