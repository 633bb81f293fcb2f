package abcitest_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/abcitest"
	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// stamped is a bank whose proposals begin with their height, time, proposer and state, and with a random text.
type stamped struct {
	bank

	proposed bool
	late     func() // is called for each payment after height 5
}

func (s *stamped) stamp(height int64, at time.Time, proposer []byte) []byte {
	return fmt.Appendf(nil, "%d %d %x %d ", height, at.UnixNano(), proposer, s.Payments)
}

func (s *stamped) PrepareProposal(_ context.Context, req *abci.RequestPrepareProposal) (*abci.ResponsePrepareProposal, error) {
	s.proposed = true
	stamp := append(s.stamp(req.Height, req.Time, req.ProposerAddress), rand.Text()...)
	return &abci.ResponsePrepareProposal{Txs: append([][]byte{stamp}, req.Txs...)}, nil
}

func (s *stamped) ProcessProposal(ctx context.Context, req *abci.RequestProcessProposal) (*abci.ResponseProcessProposal, error) {
	valid := len(req.Txs) > 0 && bytes.HasPrefix(req.Txs[0], s.stamp(req.Height, req.Time, req.ProposerAddress))
	if !valid || s.bug == "stamp that only its proposer accepts" && !s.proposed {
		return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_REJECT}, nil
	}
	if s.bug == "stamp is trusted" {
		return &abci.ResponseProcessProposal{Status: abci.ResponseProcessProposal_ACCEPT}, nil
	}
	return s.bank.ProcessProposal(ctx, &abci.RequestProcessProposal{Txs: req.Txs[1:]})
}

func (s *stamped) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	for _, tx := range req.Txs[1:] {
		if _, _, ok := s.parse(tx); !ok {
			panic("invalid payment")
		}
		if req.Height > 5 {
			s.late()
		}
	}
	return s.bank.FinalizeBlock(ctx, req)
}

func TestProposalsBoundToTheirTurns(t *testing.T) {
	var late atomic.Int64
	begin := func() *stamped { return &stamped{late: func() { late.Add(1) }} }
	app := abcitest.For(begin, drawPayment, abcitest.Genesis(bankGenesis), abcitest.SnapshotInterval(bankInterval))
	require.Nil(t, adversary.Search(app, adversary.Worlds(4)))
	require.Positive(t, late.Load(), "payments after height 5")

	t.Run("all trials", func(t *testing.T) {
		longtest.Only(t)
		adversary.Check(t, app, adversary.Worlds(1))
	})
}
