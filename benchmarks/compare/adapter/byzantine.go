package adapter

import (
	"context"
	"time"

	"github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/ledger"
)

// Faults of the last validator, which then gets no clients and claims every turn.
const (
	// Flooding uses each turn for an empty height, and keeps 1,000 proposals in flight outside its turns.
	Flooding = "flooding"
	// Claiming proposes nothing until the others have ended its turn.
	Claiming = "claiming"
)

// IsByzantine reports whether a fault is one of those above.
func IsByzantine(fault string) bool { return fault == Flooding || fault == Claiming }

const (
	floodInFlight = 1000
	poll          = 10 * time.Millisecond
	// stallMax ends a stall after the load. It is longer than a turn.
	stallMax = 5 * time.Second
)

// flood submits proposals until the replica has stopped.
func (r *replica) flood(ctx context.Context) {
	for range floodInFlight {
		go func() {
			for !r.killed.Load() {
				if _, err := r.node.Load().Replica().Submit(ctx, []byte("P\x00")); err != nil {
					time.Sleep(poll)
				}
			}
		}()
	}
}

// corrupt changes the configuration of the Byzantine validator. correct is the ledger of another one.
func corrupt(cfg *abci.Config, fault string, correct *ledger.Ledger) {
	cfg.EmptyInterval = time.Nanosecond
	if fault == Claiming {
		cfg.Application = stalling{cfg.Application, correct}
	}
}

type stalling struct {
	types.Application
	correct *ledger.Ledger
}

// PrepareProposal returns once the others have gone on. It waits for two heights, because the correct replica may still
// be executing the previous one.
func (s stalling) PrepareProposal(context.Context, *types.RequestPrepareProposal) (*types.ResponsePrepareProposal, error) {
	_, before := s.correct.Counts()
	for end := time.Now().Add(stallMax); time.Now().Before(end); time.Sleep(poll) {
		if _, heights := s.correct.Counts(); heights >= before+2 {
			break
		}
	}
	return new(types.ResponsePrepareProposal), nil
}
