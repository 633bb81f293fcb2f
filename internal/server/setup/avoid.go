package setup

import (
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// checkAvoid checks the key avoid of a file that was just read. A replica that is joining does not know the members yet,
// and checks it when it starts.
func (n *Node) checkAvoid(about *configfile.TOML) error {
	if err := node.CheckAvoidAtStart(n.Epochs, n.Settings.Avoid); err != nil && !n.Joining() {
		about.Wrong("avoid", "avoid: %v", err)
	}
	return about.Err()
}

// checkNewAvoid checks a list that a reload has read. One that has not changed is accepted whatever has happened to the
// members, so that it cannot prevent the reload of the other settings.
func (n *Node) checkNewAvoid(ids []message.ReplicaID, about *configfile.TOML) {
	g := &n.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	members := n.Epochs.Members()
	if g.replica != nil {
		members = g.replica.Members()
	}
	if err := node.CheckAvoid(members, ids); err != nil && !slices.Equal(ids, g.avoid) {
		about.Wrong("avoid", "avoid: %v", err)
	}
}

// avoided returns the list that was read last.
func (n *Node) avoided() []message.ReplicaID {
	n.gate.mu.Lock()
	defer n.gate.mu.Unlock()
	return n.gate.avoid
}

// adopt makes a replica the one that reloads affect. known is the list that was current when its start began.
func (g *gate) adopt(r *pbft.Replica, known []message.ReplicaID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	newest := g.avoid
	g.replica, g.avoid = r, known
	g.setAvoid(newest)
}

// setAvoid makes a list the current one. A program's own list stays until that of the file changes. g.mu is held.
func (g *gate) setAvoid(ids []message.ReplicaID) {
	changed := !slices.Equal(ids, g.avoid)
	g.avoid = ids
	if !changed || g.replica == nil {
		return
	}
	if err := g.replica.SetAvoid(ids...); err != nil {
		g.logger().Warn("the new list of avoided members does not fit the members, which have just changed", "err", err)
	}
}
