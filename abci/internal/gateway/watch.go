package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cometbft/cometbft/crypto/ed25519"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	watchEvery = time.Second
	// retryEvery replaces watchEvery for a replica that is not ready, so that a start is noticed soon.
	retryEvery = 200 * time.Millisecond
)

// followMembers asks the cluster for its members until it has answered. From then on the client follows them by itself
// (spec G11). It also warns of each voter that has no URL.
func (g *gateway) followMembers() {
	for {
		ctx, cancel := context.WithTimeout(g.ctx, callTimeout)
		_, err := g.cluster.Epochs(ctx)
		cancel()
		if err == nil {
			break
		}
		if errors.Is(err, client.ErrKeyNotAllowed) {
			err = fmt.Errorf("%w; the gateway uses the key in %s beside genesis.toml", err, keyFile)
		}
		g.unsure.Store(&err)
		if !sleep(g.ctx, watchEvery) {
			return
		}
		g.log.Warn("the gateway does not know the current members", "err", err)
	}
	g.unsure.Store(nil)
	var last message.Digest
	for ok := true; ok; ok = sleep(g.ctx, watchEvery) {
		members := g.cluster.Members()
		if members.Digest() == last {
			continue
		}
		last = members.Digest()
		g.log.Info("counting the members of an epoch", "epoch", members.Epoch(), "members", members.Len())
		for _, m := range members.List() {
			if m.Power > 0 && g.replicas[m.ID] == nil {
				g.log.Warn("a voter has no URL and counts as faulty; restart the gateway with one", "replica", m.ID)
			}
		}
	}
}

// watch asks a replica for its status until the gateway closes.
func (g *gateway) watch(r *replica) {
	for wait := time.Duration(0); sleep(g.ctx, wait); {
		ctx, cancel := context.WithTimeout(g.ctx, callTimeout)
		var status *rpc.Status
		err := call(ctx, r, encode("status", nil), func(s *rpc.Status) error { status = s; return nil })
		cancel()
		if g.ctx.Err() != nil {
			return
		}
		before := r.state()
		r.update(func(s *replicaState) {
			s.down = err
			if err == nil {
				s.down = s.note(status, r.id, g.clusterID, g.cluster.Members())
			}
			if before.down != nil || before.behind && !s.behind {
				s.found = contact{time.Now(), s.height}
			}
		})
		now := r.state()
		moved := errors.Is(now.down, errOtherCluster) && !errors.Is(before.down, errOtherCluster)
		if moved || now.down != nil && (before.down == nil || errors.Is(before.down, errNotAsked)) {
			g.log.Warn("a replica does not serve the gateway", "replica", r.id, "err", now.down)
		}
		if g.unsure.Load() == nil {
			g.raiseFloor(g.reported())
		}
		wait = watchEvery
		if now.down != nil || now.held {
			wait = retryEvery
		}
	}
}

var errOtherCluster = errors.New("it belongs to another cluster; after a restore, restart the gateway with the new genesis.toml")

// note takes in a replica's status. It returns an error if that is not the status of the member, which protects against
// mistakes in the URLs, such as two names of one machine.
func (s *replicaState) note(status *rpc.Status, id message.ReplicaID, clusterID string, members *message.Members) error {
	key, _ := status.ValidatorInfo.PubKey.(ed25519.PubKey)
	s.key, s.height, s.held = message.PublicKey{}, status.SyncInfo.LatestBlockHeight, status.Adapter.ProposalsHeld != ""
	s.turns, s.behind = status.Adapter.TakesTurns, status.SyncInfo.CatchingUp
	if status.Adapter.Cluster != clusterID {
		return errOtherCluster // without a key, it is no voter
	}
	copy(s.key[:], key)
	switch i := members.Index(id); {
	case i < 0:
		return errors.New("it is not a member")
	case members.At(i).Key != s.key:
		return errors.New("its URL leads to a server with another key; check the ids of the URLs")
	}
	return nil
}

// voters returns the voters whose URLs are known to lead to their keys, sorted by id.
func (g *gateway) voters(members *message.Members) (voters []*replica) {
	for i := range members.Len() {
		if m := members.At(i); m.Power > 0 && g.replicas[m.ID] != nil && g.replicas[m.ID].state().key == m.Key {
			voters = append(voters, g.replicas[m.ID])
		}
	}
	return voters
}

// reported returns the greatest height that f+1 voters have reported reaching.
func (g *gateway) reported() int64 {
	members, heights, reached := g.cluster.Members(), make(map[*replica]int64), make(ids)
	voters := g.voters(members)
	for _, r := range voters {
		heights[r] = r.state().height
	}
	slices.SortFunc(voters, func(a, b *replica) int { return cmp.Compare(heights[b], heights[a]) })
	for _, r := range voters {
		reached[r.id] = true
		if reached.weak(members) {
			return heights[r]
		}
	}
	return 0
}
