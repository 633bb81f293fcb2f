package reset

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// A certificate proves that a snapshot once existed, and a faulty peer can show it without having the file. So a weak
// quorum of the other members must each offer one, because that includes a correct member. Only members are told of
// snapshots, so the command connects with the replica's key. It signs no message of the protocol.

// pollEvery is the time after which the peers are asked again how far they have executed.
const pollEvery = 250 * time.Millisecond

// census collects what the peers say about their states.
type census struct {
	setup.Cluster

	needed message.Seq // a peer must have executed this block
	again  uint64      // in at least this recovery generation
	holds  map[transport.Peer]*message.Holds
	status map[transport.Peer]*message.EpochStatus
}

func newCensus(cluster setup.Cluster, needed message.Seq, again uint64) *census {
	return &census{cluster, needed, again, make(map[transport.Peer]*message.Holds), make(map[transport.Peer]*message.EpochStatus)}
}

// askPeers returns a weak quorum of members that can supply the state after the needed block.
func (r *replica) askPeers(ctx context.Context, needed message.Seq, again uint64) ([]message.ReplicaID, error) {
	if r.node.Key == nil {
		return nil, errors.New("the peers cannot be asked, because the replica has no key file")
	}
	links, err := setup.TCP(r.node.Key, r.node.Override(nil)).Connect(nil)
	if err != nil {
		return nil, err
	}
	defer links.Close()
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	c := newCensus(r.node.Cluster, needed, again)
	for {
		if err := c.poll(ctx, links, r.node.Public); err != nil {
			return nil, err
		}
		holders, enough := c.holders()
		if enough {
			return holders, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("fewer than f+1 peers have that block and a certified snapshot (answers within %v: %d, with both: %d)",
				r.Timeout, len(c.status), len(holders))
		}
	}
}

// poll asks the members of the newest known epoch, and takes their messages for a while.
func (c *census) poll(ctx context.Context, links *setup.Links, self transport.Peer) error {
	peers := maps.Clone(c.Members)
	delete(peers, self)
	if err := links.SetMembers(peers); err != nil {
		return err
	}
	for peer := range peers {
		links.Tell(peer, &message.FetchEpoch{Epoch: c.Epochs.Epoch()})
	}
	ctx, cancel := context.WithTimeout(ctx, pollEvery)
	defer cancel()
	for {
		select {
		case received := <-links.Inbox:
			c.take(received.From, received.Message)
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *census) take(from transport.Peer, m message.Message) {
	switch m := m.(type) {
	case nil: // a new link may lead to another process
		delete(c.holds, from)
		delete(c.status, from)
	case *message.Holds:
		c.holds[from] = m
	case *message.EpochStatus:
		if _, err := c.Follow(m); err == nil && m.Answer {
			c.status[from] = m
		}
	}
}

// holders returns the members that can supply the state, and whether they are a weak quorum.
func (c *census) holders() (ids []message.ReplicaID, enough bool) {
	validator, members := backup.Validator(&c.Genesis, c.Epochs), c.Epochs.Members()
	var power uint64
	for _, m := range members.List() {
		holds, status := c.holds[m.Key], c.status[m.Key]
		if holds == nil || status == nil || status.Epoch != members.Epoch() || status.Executed < c.needed || status.Again < c.again {
			continue
		}
		usable := func(s message.SnapshotCert) bool { return s.Seq+1 >= holds.First && validator.SnapshotCert(&s) == nil }
		if slices.ContainsFunc(holds.Snapshots, usable) {
			ids = append(ids, m.ID)
			power += m.Power
		}
	}
	return ids, power >= members.Quorums().Weak()
}
