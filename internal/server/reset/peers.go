package reset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/transport"
)

// A certificate proves that a snapshot once existed, and a faulty peer can show it without having the file. So a weak
// quorum of the other members must each offer one, because that includes a correct member. Only members are told of
// snapshots, so the command connects with the replica's key. It signs no message of the protocol.
//
// A peer with all blocks needs no snapshot. It sends no HOLDS, but silence proves nothing, so it must show block 1.

var errUnplaced = errors.New("the peers have passed that block, but fewer than f+1 of them show that it is this cluster's")

// demand says what a peer must have to count as a copy.
type demand struct {
	block    message.Seq   // it has executed this block
	again    uint64        // in at least this recovery generation
	oldest   uint32        // what it offers needs no rules before this version
	unplaced message.Point // its chain has this point, unless that is zero
}

// answers are what one peer has said on its current link.
type answers struct {
	status   *message.EpochStatus
	holds    message.Holds
	hasFirst bool           // it has sent block 1
	chain    message.Digest // its digest at the unplaced block, or zero
	playable message.Digest // the root of a snapshot whose manifest shows a supported version, or zero
}

// census collects what the peers say about their states.
type census struct {
	setup.Cluster
	demand

	peers map[transport.Peer]answers
}

func newCensus(cluster setup.Cluster, d demand) *census {
	return &census{cluster, d, make(map[transport.Peer]answers)}
}

// askPeers returns a weak quorum of members that meet a demand.
func (r *replica) askPeers(ctx context.Context, d demand) ([]message.ReplicaID, error) {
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
	c := newCensus(r.node.Cluster, d)
	for {
		if err := c.Poll(ctx, links, r.node.Public, c.questions, c.take); err != nil {
			return nil, err
		}
		holders, enough := c.holders()
		if enough {
			return holders, nil
		}
		if ctx.Err() != nil {
			return nil, c.shortfall(r.Timeout)
		}
	}
}

// shortfall says why the holders are not enough. Only peers that have another block, or have compacted it, cast doubt on
// the database. A slow one does not, and neither does a single one.
func (c *census) shortfall(waited time.Duration) error {
	doubts := func(a answers) bool {
		return c.supplies(a) && !c.places(a) && (!a.chain.IsZero() || a.holds.First > c.unplaced.Seq)
	}
	if _, enough := c.count(doubts); enough {
		return errUnplaced
	}
	answered, _ := c.count(func(a answers) bool { return a.status != nil })
	holders, _ := c.holders()
	return fmt.Errorf("fewer than f+1 peers have that block and a certified snapshot or a whole log (answers within %v: %d, with both: %d)",
		waited, len(answered), len(holders))
}

// questions asks a peer for what it has not shown yet.
func (c *census) questions(peer transport.Peer) []message.Message {
	a := c.peers[peer]
	list := []message.Message{&message.FetchEpoch{Epoch: c.Epochs.Epoch()}}
	if c.unplaced.Seq > 0 && a.chain.IsZero() && a.holds.First <= c.unplaced.Seq {
		list = append(list, fetchHeader(c.unplaced.Seq))
	}
	if c.replays(a) && !a.hasFirst {
		list = append(list, fetchHeader(1))
	}
	if offers := a.holds.Snapshots; c.oldest > 0 && len(offers) > 0 && offers[0].Root != a.playable {
		list = append(list, &message.FetchState{Seq: offers[0].Seq, Root: offers[0].Root}) // the newest has the highest version
	}
	return list
}

func fetchHeader(seq message.Seq) *message.Fetch {
	return &message.Fetch{From: message.Point{Seq: seq - 1}, Want: message.Point{Seq: seq}}
}

func (c *census) take(from transport.Peer, m message.Message) {
	a := c.peers[from]
	switch m := m.(type) {
	case nil: // a new link may lead to another process
		a = answers{}
	case *message.Holds:
		a.holds = *m
	case *message.EpochStatus:
		if _, err := c.Follow(m); err == nil && m.Answer {
			a.status = m
		}
	case *message.Blocks:
		if len(m.Blocks) == 0 {
			return
		}
		a.hasFirst = a.hasFirst || m.From.Seq == 0
		if m.From.Seq+1 == c.unplaced.Seq {
			a.chain = m.From.Chain.Extend(m.Blocks[0].Header.Digest())
		}
	case *message.State:
		if manifest, err := snapshot.ParseManifest(m.Data); err == nil && manifest.Version >= c.oldest {
			a.playable = manifest.Root()
		}
	}
	c.peers[from] = a
}

// replays reports whether the program could execute a peer's log from block 1, as far as the peer has said.
func (c *census) replays(a answers) bool {
	return c.oldest == 0 && c.Genesis.Origin == nil && a.holds.First <= 1
}

// supplies reports whether the program can get a state from a peer that is at least as far as demanded.
func (c *census) supplies(a answers) bool {
	if s := a.status; s == nil || s.Epoch != c.Epochs.Epoch() || s.Executed < c.block || s.Again < c.again {
		return false
	}
	if c.replays(a) && a.hasFirst {
		return true
	}
	validator := backup.Validator(&c.Genesis, c.Epochs)
	return slices.ContainsFunc(a.holds.Snapshots, func(s message.SnapshotCert) bool {
		return s.Seq+1 >= a.holds.First && (c.oldest == 0 || s.Root == a.playable) && validator.SnapshotCert(&s) == nil
	})
}

// places reports whether a peer's state counts as a successor of the database's.
func (c *census) places(a answers) bool {
	if a.chain.IsZero() && a.holds.First > c.unplaced.Seq { // it can no longer tell
		return !aboveBackup(&c.Genesis, c.unplaced.Seq)
	}
	return a.chain == c.unplaced.Chain
}

// holders returns the members that meet the demand, and whether they are a weak quorum.
func (c *census) holders() (ids []message.ReplicaID, enough bool) {
	return c.count(func(a answers) bool { return c.supplies(a) && c.places(a) })
}

// count returns the members whose answers match, and whether they are a weak quorum.
func (c *census) count(matches func(answers) bool) (ids []message.ReplicaID, enough bool) {
	members := c.Epochs.Members()
	var power uint64
	for _, m := range members.List() {
		if matches(c.peers[m.Key]) {
			ids = append(ids, m.ID)
			power += m.Power
		}
	}
	return ids, power >= members.Quorums().Weak()
}
