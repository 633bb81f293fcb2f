package gateway

import (
	"cmp"
	"context"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// contact is the first status of a replica since the gateway started, or since that replica was down or behind.
type contact struct {
	at     time.Time
	height int64
}

// awaitFloor waits until the floor has caught up with the chain, by the word of the replicas for which counts returns
// true. That takes time only after a start or an outage.
func (g *gateway) awaitFloor(ctx context.Context, counts func(replicaState) bool) error {
	for pause := roundMin; !g.catchUp(counts); pause = longer(pause) {
		if !sleep(ctx, pause) {
			return g.unavailable(ctx)
		}
	}
	return nil
}

// catchUp raises the floor, and reports whether it has reached the heights at which the gateway found a quorum. The
// first f+1 to answer are not enough, because a Byzantine one among them could hold the floor at any old height. They
// suffice once the others have had the time of a call, because a gateway works as long as it reaches f+1.
func (g *gateway) catchUp(counts func(replicaState) bool) bool {
	if g.unsure.Load() != nil {
		return false
	}
	g.raiseFloor(g.reported())
	members := g.cluster.Members()
	covered, steady := make(ids), make(ids)
	for _, r := range g.voters(members) {
		s := r.state()
		if s.down != nil || !counts(s) {
			continue
		}
		if s.found.height <= g.floor.Load() {
			covered[r.id] = true
		}
		if time.Since(s.found.at) >= callTimeout {
			steady[r.id] = true
		}
	}
	return covered.power(members) >= members.Quorums().Quorum() || steady.weak(members)
}

// unavailable returns the error for a call that has waited for the replicas in vain.
func (g *gateway) unavailable(ctx context.Context) error {
	return cmp.Or[error](g.Health(ctx), rpc.Errorf(rpc.CodeUnavailable, "the replicas are catching up or lack a quorum; try again later"))
}
