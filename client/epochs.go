package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// epochs is the client's state for following changes of members (spec G11). Client.mu guards it.
type epochs struct {
	ahead       map[transport.Peer]message.Epoch // the peers that claim a later epoch than the client's
	due         []transport.Peer                 // those of them that must be asked for the next certificate
	surveys     []*survey
	submissions []*submission
	news        chan struct{} // closed and replaced when an epoch begins, an answer arrives or a link comes up

	told       message.Epoch // the epoch whose members the transport has; only the sender uses it
	homeAbsent bool          // the log last said that Config.Home is not a voter; only the sender uses it
}

// peersMax bounds what is kept about peers that need not be members. Further ones are ignored.
const peersMax = 4096

func (e *epochs) init() {
	e.ahead, e.news = make(map[transport.Peer]message.Epoch), make(chan struct{})
}

func (e *epochs) notify() {
	close(e.news)
	e.news = make(chan struct{})
}

func (e *epochs) takeDue() (due []transport.Peer) {
	due, e.due = e.due, nil
	return due
}

// Members returns the members of the newest epoch that the client has learned of. It does not ask the cluster: call
// Epochs first for that.
func (c *Client) Members() *message.Members { return c.history.Load().Members() }

// Epochs asks the cluster for its changes of members and returns their certificates, oldest first, for Config.Epochs or
// pbft.Config.Epochs. The caller must not modify what they point to. They are verified against the genesis, so one
// reachable replica is enough, even if it is faulty or has joined later.
//
// A faulty or lagging replica can withhold the newest certificates. Epochs therefore returns at once only when a quorum
// of the newest epoch has nothing newer. The result then has every change that a quorum had completed before the call.
// If fewer answer, it returns what it has after about four times Config.RetryMin. If none does, it waits until ctx ends
// or the replicas refuse the client, and returns the certificates that it knows together with the error.
//
// A program without a current epochs.toml can poll Members, and store this result whenever the epoch changes (see
// message.AppendEpochCerts). Store it under the cluster id, because it is invalid for a restored cluster.
func (c *Client) Epochs(ctx context.Context) ([]message.EpochCert, error) {
	for {
		s, err := c.survey(ctx, (*survey).confirmed)
		if err == nil && len(s.answers) == 0 {
			if err = c.reviewRefusal().cause; err == nil {
				continue
			}
		}
		switch {
		case err == nil:
		case errors.Is(err, context.DeadlineExceeded) && len(s.answers) > 0:
			err = nil
		case errors.Is(err, context.DeadlineExceeded):
			err = fmt.Errorf("client: no replica has answered: %w%s", err, c.connectivity().missing)
		}
		return s.history.Certs(), err
	}
}

// onEpoch handles an EPOCH message from any peer. The certificate is verified without the lock.
func (c *Client) onEpoch(peer transport.Peer, m *message.EpochStatus) {
	history, _, err := c.history.Load().Follow(crypto.Ed25519{}, m)
	if err != nil {
		c.onReplies(peer, nil)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if history.Epoch() > c.Members().Epoch() {
		c.history.Store(history)
		c.caller.SetMembers(history.Members(), c.clock.Now())
		c.reading.reader.SetMembers(history.Members())
		c.reading.watcher.SetMembers(history.Members())
		maps.DeleteFunc(c.epochs.ahead, func(_ transport.Peer, e message.Epoch) bool { return e <= history.Epoch() })
		c.epochs.notify()
		c.kick()
	}
	c.noteEpoch(peer, m.Epoch)
	if m.Answer && len(c.epochs.surveys) > 0 {
		for _, s := range c.epochs.surveys {
			s.add(peer, *m)
		}
		c.epochs.notify()
	}
}

// noteEpoch records the epoch that a peer claims to be in, and asks it for the next certificate if the client lacks
// one. c.mu must be held.
func (c *Client) noteEpoch(peer transport.Peer, epoch message.Epoch) {
	members, e := c.Members(), &c.epochs
	if i := members.IndexOfKey(peer); i >= 0 {
		c.caller.NoteEpoch(i, epoch)
	}
	if epoch > members.Epoch() && len(e.ahead) < peersMax {
		e.ahead[peer] = epoch
		if !slices.Contains(e.due, peer) {
			e.due = append(e.due, peer)
		}
		c.kick()
	}
}

// fetchEpoch returns the frame that asks for the end of an epoch.
func fetchEpoch(members *message.Members) []byte {
	return mustEncode(&message.FetchEpoch{Epoch: members.Epoch()})
}

// askAll asks the members and all other connected peers for the end of an epoch.
func (c *Client) askAll(members *message.Members) {
	frame := fetchEpoch(members)
	c.broadcast(members, frame)
	for peer, l := range c.links() {
		if l.Connected && members.IndexOfKey(peer) < 0 {
			c.sendTo(peer, frame)
		}
	}
}

// tellTransport passes the members of a new epoch to the endpoint (spec G11). Only the sender calls it.
//
// Two kinds of other peers stay, because they may be the only source of later certificates: those that claim to have
// some, and configured ones that no known epoch lists yet.
func (c *Client) tellTransport(history *message.Epochs) {
	if history.Epoch() == c.epochs.told {
		return
	}
	c.epochs.told = history.Epoch()
	links := c.links()
	known := addrbook.Of(slices.Collect(maps.Values(links)))
	addresses := addrbook.Next(known, history.Members())
	c.mu.Lock()
	ahead, outdated := maps.Clone(c.epochs.ahead), c.history.Load() != history
	c.mu.Unlock()
	for peer, address := range known {
		if _, member := addresses[peer]; !member && (outdated || ahead[peer] > 0 || !listed(history, peer)) {
			addresses[peer] = address
		}
	}
	unknown := links == nil && slices.Contains(slices.Collect(maps.Values(addresses)), "") // the configured address of a member
	delete(addresses, c.cfg.Key.Public())
	err := errors.New("it lacks the method SetMembers or Links")
	if e, ok := c.endpoint.(interface {
		SetMembers(map[transport.Peer]string) error
	}); ok && !unknown {
		err = e.SetMembers(addresses)
	}
	if err != nil {
		c.cfg.Logger.Warn("client: the members have changed, but the endpoint cannot dial new ones", "epoch", history.Epoch(), "why", err)
	}
}

// listed reports whether a key is that of a member of any epoch.
func listed(history *message.Epochs, key transport.Peer) bool {
	for epoch := range history.Epoch() + 1 {
		if history.Through(epoch).Members().IndexOfKey(key) >= 0 {
			return true
		}
	}
	return false
}
