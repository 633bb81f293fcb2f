package node

import (
	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// Confirmer returns what decides whether this member confirms a step of a plan (spec G14). s is the core's present
// status. The driver sets the field Fixed.
func (n *Node) Confirmer(s *core.Status) confirm.Member {
	cfg, table := &n.cfg.Core, n.core.Sessions()
	members := table.Members() // those of the next epoch once the last block is executed, which precedes the switch
	elsewhere := members == nil || members.Epoch() != s.Epoch
	return confirm.Member{
		Self: cfg.Self, Epoch: s.Epoch, Again: cfg.Again, Last: n.statements.Until(s.Decided.Seq),
		Behind: elsewhere || !n.core.CaughtUp(), Level: table.Level(), Began: table.Began(),
		Learner: cfg.Learner, Isolated: s.Margin < 0 || n.core.Newcomer(),
	}
}
