package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
)

// lagMax is how far the agreed time may be behind this replica's clock before it stops proposing. Normally the lag is
// about a second.
const lagMax = 5 * time.Second

// behind returns why this replica's view of the chain may be out of date, or nil.
func (n *Node) behind() error {
	if !n.machine.Confirmed().Ready {
		return chain.ErrNotReady
	}
	now, err := n.cfg.Wall.Now()
	if err != nil {
		return err
	}
	if agreedTime := n.machine.Clock().Now(); now.Earliest.Sub(agreedTime) > lagMax {
		return fmt.Errorf("the agreed time, %s, is more than %v behind its clock; %w", agreedTime.Format(time.RFC3339), lagMax, mempool.ErrLagging)
	}
	return nil
}

// hold returns why this replica must not propose now, or nil.
func (n *Node) hold() error {
	if n.leaving.Load() { // first, because a claim outlasts mempool.ErrLagging
		return errors.New("it is stopping")
	}
	if err := n.behind(); err != nil {
		return err
	}
	switch v, self := n.machine.View(), n.cfg.Key.Public(); {
	case v.Current.Power(self) == 0:
		return mempool.ErrNotValidator
	case v.TakesTurns && v.Turns.Voter(self) == nil:
		return errors.New("it is a validator, but gets no turn until it is also a voter")
	}
	if begins := n.cfg.Genesis.Doc.GenesisTime; n.machine.Clock().Now().Before(begins) {
		return fmt.Errorf("the chain begins at its genesis_time, %s", begins.Format(time.RFC3339))
	}
	return nil
}

// leaveTimeout bounds Leave, which needs a quorum.
const leaveTimeout = time.Second

// Leave withdraws the replica's claim before a stop, so that the others do not wait for it. It also waits for a claim
// or a proposal that is in flight, either of which could get the replica a turn.
func (n *Node) Leave() {
	n.leaving.Store(true)
	if v := n.machine.View(); !v.TakesTurns || !v.Ready {
		return
	}
	select {
	case n.changed <- struct{}{}:
	default:
	}
	select {
	case <-n.left:
	case <-time.After(leaveTimeout): // a turn may then expire
	case <-n.ctx.Done():
	}
}

// holdEvery is how often logHolds looks. The hold of an ordinary start is shorter, and is not logged.
const holdEvery = 5 * time.Second

// logHolds logs why the replica proposes nothing whenever the reason changes, until ctx ends.
func logHolds(ctx context.Context, log *slog.Logger, hold func() error) {
	tick := time.NewTicker(holdEvery)
	defer tick.Stop()
	var before error
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		held := hold()
		switch {
		case fmt.Sprint(held) == fmt.Sprint(before):
		case held != nil:
			log.Warn("this replica proposes nothing", "reason", held)
		default:
			log.Info("this replica proposes again")
		}
		before = held
	}
}
