package grammar

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
)

// phase is a position in the grammar. Its text completes the sentence "It came ...".
type phase string

const (
	unknown   phase = "before Info"
	empty     phase = "before InitChain or state sync"
	offered   phase = "before the first chunk of an accepted snapshot"
	applying  phase = "before Info has confirmed the snapshot"
	between   phase = "between two heights of an application that has a state"
	accepted  phase = "between an accepted ProcessProposal and FinalizeBlock"
	finalized phase = "between FinalizeBlock and Commit"
	failed    phase = "after a call has failed"
)

// block identifies the content of a height.
type block struct {
	time time.Time
	sum  [sha256.Size]byte
}

// history has the heights that the application has committed, in any start.
type history map[int64]block

// start is the state of the grammar during one start of the replica.
type start struct {
	phase   phase
	running map[string]int // the calls that have not returned
	live    bool           // recovery has ended
	next    int64          // the next height
	first   bool           // next is the initial height
	genesis time.Time
	block   block // the height in progress
}

func newStart() *start { return &start{phase: unknown, running: map[string]int{}} }

// sequential are the methods that the grammar orders.
var sequential = []string{"InitChain", "PrepareProposal", "ProcessProposal", "FinalizeBlock", "Commit", "OfferSnapshot", "ApplySnapshotChunk"}

// begin checks a call before the application gets it.
func (s *start) begin(method string, req any, chain history) error {
	defer func() { s.running[method]++ }()
	if err := s.checkOverlap(method); err != nil {
		return err
	}
	switch req := req.(type) {
	case *abci.RequestInfo:
		return s.expect(unknown, empty, offered, applying, between, failed)
	case *abci.RequestQuery:
		return s.expect(between)
	case *abci.RequestCheckTx:
		return s.expect(between, accepted, finalized, failed)
	case *abci.RequestInitChain:
		s.next, s.first, s.genesis = max(req.InitialHeight, 1), true, req.Time
		return s.expect(empty)
	case *abci.RequestOfferSnapshot:
		return s.expect(unknown, empty, offered, applying)
	case *abci.RequestApplySnapshotChunk:
		return s.expect(offered, applying)
	case *abci.RequestPrepareProposal:
		if err := s.expect(between); err != nil {
			return err
		}
		return s.checkHeader(req.Height, req.Time, len(req.LocalLastCommit.Votes), chain)
	case *abci.RequestProcessProposal:
		if err := s.expect(between); err != nil {
			return err
		}
		s.live = true
		return s.checkBlock(&abci.RequestFinalizeBlock{
			Txs: req.Txs, DecidedLastCommit: req.ProposedLastCommit, Misbehavior: req.Misbehavior, Hash: req.Hash, Height: req.Height, Time: req.Time,
			NextValidatorsHash: req.NextValidatorsHash, ProposerAddress: req.ProposerAddress,
		}, chain)
	case *abci.RequestFinalizeBlock:
		return s.checkFinalize(req, chain)
	case *abci.RequestCommit:
		return s.expect(finalized)
	case *abci.RequestExtendVote, *abci.RequestVerifyVoteExtension:
		return errors.New("vote extensions are not enabled")
	}
	return nil
}

func (s *start) expect(allowed ...phase) error {
	if slices.Contains(allowed, s.phase) {
		return nil
	}
	return fmt.Errorf("it came %s", s.phase)
}

// exclusive reports whether a call of b must not begin or run during a call of a.
func exclusive(a, b string) bool {
	return slices.Contains(sequential, a) && (slices.Contains(sequential, b) || b == "Query") || a == "Commit" && b == "CheckTx"
}

func (s *start) checkOverlap(method string) error {
	for _, other := range slices.Sorted(maps.Keys(s.running)) {
		if s.running[other] > 0 && (exclusive(method, other) || exclusive(other, method)) {
			return fmt.Errorf("%s has not returned", other)
		}
	}
	return nil
}

func (s *start) checkHeader(height int64, at time.Time, votes int, chain history) error {
	last, known := chain[height-1]
	switch {
	case height != s.next:
		return fmt.Errorf("the next height is %d", s.next)
	case s.first && at.Before(s.genesis):
		return fmt.Errorf("its time %v is before the genesis time %v", at, s.genesis)
	case known && !at.After(last.time):
		return fmt.Errorf("its time %v is not after the previous height's time %v", at, last.time)
	case s.first != (votes == 0):
		return fmt.Errorf("its last commit has %d votes, but it must be empty at the initial height and only there", votes)
	}
	return nil
}

// checkBlock checks a height, and makes it the one in progress.
func (s *start) checkBlock(req *abci.RequestFinalizeBlock, chain history) error {
	encoded, err := req.Marshal()
	if err != nil {
		return err
	}
	s.block = block{req.Time, sha256.Sum256(encoded)}
	return s.checkHeader(req.Height, req.Time, len(req.DecidedLastCommit.Votes), chain)
}

func (s *start) checkFinalize(req *abci.RequestFinalizeBlock, chain history) error {
	if err := s.expect(between, accepted); err != nil {
		return err
	}
	proposed := s.block
	if err := s.checkBlock(req, chain); err != nil {
		return err
	}
	before, replayed := chain[req.Height]
	switch {
	case s.phase == between && s.live:
		return errors.New("ProcessProposal has not accepted it, and recovery has ended")
	case s.phase == accepted && s.block.sum != proposed.sum:
		return errors.New("it differs from the proposal that ProcessProposal has accepted")
	case replayed && s.block.sum != before.sum:
		return errors.New("it differs from the block that was committed at this height before")
	}
	return nil
}

// end follows the application's response.
func (s *start) end(method string, res any, ok bool, chain history) {
	s.running[method]--
	if !ok {
		if slices.Contains(sequential, method) && method != "PrepareProposal" {
			s.phase = failed
		}
		return
	}
	switch res := res.(type) {
	case *abci.ResponseInfo:
		if s.phase != unknown && s.phase != applying {
			return
		}
		s.phase, s.next = empty, res.LastBlockHeight+1
		if res.LastBlockHeight > 0 {
			s.phase = between
		}
	case *abci.ResponseInitChain:
		s.phase = between
	case *abci.ResponseOfferSnapshot:
		s.phase = empty
		if res.Result == abci.ResponseOfferSnapshot_ACCEPT {
			s.phase = offered
		}
	case *abci.ResponseApplySnapshotChunk:
		s.phase = applying
	case *abci.ResponseProcessProposal:
		if res.IsAccepted() {
			s.phase = accepted
		}
	case *abci.ResponseFinalizeBlock:
		s.phase = finalized
	case *abci.ResponseCommit:
		chain[s.next] = s.block
		s.phase, s.next, s.first = between, s.next+1, false
	}
}
