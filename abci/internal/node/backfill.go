package node

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/abci/internal/backfill"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// peers implements chain.Peers.
type peers struct {
	backfill.Fetcher
	backfill.Server

	replica atomic.Pointer[pbft.Replica] // nil before Serve
}

func newPeers(n *Node) *peers {
	p := new(peers)
	p.Fetcher = backfill.Fetcher{Context: n.ctx, Genesis: n.cfg.Genesis, Key: n.cfg.Key, Files: n.journal.Files, Logger: n.cfg.Logger, Dial: n.cfg.Dial}
	p.Server = backfill.Server{Genesis: n.cfg.Genesis, Journal: n.journal, Members: func() *message.Members {
		if r := p.replica.Load(); r != nil {
			return r.Members()
		}
		return nil
	}}
	return p
}

// Interrupt makes a pbft.Start that is catching up with a snapshot fail with chain.ErrInterrupted. The node must still
// be closed.
func (n *Node) Interrupt() { n.stop(mempool.ErrStopped) }
