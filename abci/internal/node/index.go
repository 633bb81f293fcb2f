package node

import (
	"context"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/index"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

// newIndex returns nil if the index is turned off, or if the journal has no directory for it.
func newIndex(n *Node) *index.Index {
	dir, onDisk := n.cfg.Journal.(journal.Dir)
	if n.cfg.NoIndex || !onDisk {
		return nil
	}
	return index.New(index.Config{
		Dir: string(dir), Journal: n.journal, InitialHeight: n.Genesis().InitialHeight, Logger: n.cfg.Logger,
		Confirmed: func(ctx context.Context, above int64) (int64, error) {
			err := n.await(ctx, func(v *chain.View) bool { return v.Height > above })
			return n.machine.Confirmed().Height, err
		},
	})
}

// Index returns the index of transactions, or nil if the node has none.
func (n *Node) Index() *index.Index { return n.index }
