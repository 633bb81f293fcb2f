package offline

import (
	"context"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// writePrepared adds the prepared blocks after the decided ones, as a view change would. A block can be acknowledged
// before any replica has written its commit certificate (spec N6), but a quorum has then written a prepare certificate
// and the blocks that it covers (spec K2).
func (c *chain) writePrepared(ctx context.Context, w *backup.Writer) error {
	if !c.isQuorum(c.logs) {
		return nil
	}
	newest := c.newestPrepared()
	blocks, cert, err := c.highestPrepared(newest)
	if err != nil {
		return err
	}
	n, err := c.uncontradicted(blocks)
	if err != nil {
		return err
	}
	if len(newest) > 0 && newest[0].Seq > c.at.Seq && (cert == nil || pointOf(cert) != newest[0].Point()) {
		c.Warn("block %d is prepared, but it is left out, because the directories have no chain that leads to it from block %d", newest[0].Seq, c.at.Seq)
	}
	return c.writeBlocks(ctx, w, blocks, n, cert)
}

// highestPrepared returns the highest prepare certificate whose blocks the logs have, and those blocks. That may be one
// that its replica has replaced since. A certificate of a decided block rules out all lower ranks.
func (c *chain) highestPrepared(newest []*message.PrepareCert) ([]*block, message.Message, error) {
	settled := slices.IndexFunc(newest, func(cert *message.PrepareCert) bool { return cert.Seq <= c.at.Seq })
	slices.SortStableFunc(c.prepares, func(a, b proof) int { return b.rank.Compare(a.rank) })
	for _, p := range c.prepares {
		if settled >= 0 && p.rank.Compare(newest[settled].Rank()) <= 0 {
			break
		}
		if blocks, cert, err := c.try(p); blocks != nil || err != nil {
			return blocks, cert, err
		}
	}
	return nil, nil, nil
}

// uncontradicted returns how many of the blocks after c.at precede the first one in whose place another is decided.
func (c *chain) uncontradicted(blocks []*block) (int, error) {
	for _, p := range c.proofs {
		if p.point.Seq > c.at.Seq+message.Seq(len(blocks)) {
			break
		}
		// If a valid certificate named one of these blocks, follow would have reached it.
		if cert, err := c.verified(p); cert != nil || err != nil {
			return int(p.point.Seq-c.at.Seq) - 1, err
		}
	}
	return len(blocks), nil
}

// newestPrepared returns each log's last prepare certificate if it is valid in the newest epoch, the highest rank
// first.
func (s *saver) newestPrepared() (list []*message.PrepareCert) {
	for _, l := range s.logs {
		if cert, ok := l.newest[message.KindPrepareCert].(*message.PrepareCert); ok && s.door.PrepareCert(cert) == nil {
			list = append(list, cert)
		}
	}
	slices.SortFunc(list, func(a, b *message.PrepareCert) int { return b.Rank().Compare(a.Rank()) })
	return list
}

// isQuorum reports whether some logs are those of a quorum of the newest epoch.
func (s *saver) isQuorum(logs []*log) bool {
	members, power := s.door.Members(), uint64(0)
	for _, m := range members.List() {
		if slices.ContainsFunc(logs, func(l *log) bool { return l.owner != nil && l.owner.Replica == m.ID && !l.owner.Learner }) {
			power += m.Power
		}
	}
	return power >= members.Quorums().Quorum()
}
