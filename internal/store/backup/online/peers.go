package online

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

const (
	pollEvery = 200 * time.Millisecond // how often all members are asked for their state
	pause     = 10 * time.Millisecond  // before a busy replica is asked again
	// patienceMin is the time that a replica has for an answer. It doubles whenever all replicas have failed.
	patienceMin = 2 * time.Second
)

// peer is what is known of a member.
type peer struct {
	message.Member

	report    *message.Backup        // its newest answer to a poll, without the data; nil if there is none
	offers    []message.SnapshotCert // verified; a zero one says that it has all blocks
	failed    []message.Digest       // the roots of its offers with which a download has failed
	deadEnds  int                    // how often a download has failed after its blocks of a past epoch
	executed  message.Seq            // the last block that it says it has executed
	points    bool                   // it has reported a read point in the current epoch
	point     message.Seq            // the lowest of those
	spent     time.Duration          // waiting for its answers
	responded bool                   // it has finished its response to the last query
}

type frame struct {
	from transport.Peer
	data []byte
}

// cluster is the connection to the members.
type cluster struct {
	Config

	net   transport.Endpoint
	inbox chan frame
	done  chan struct{}
	door  *message.Door
	clock clock.Clock
	peers []*peer

	supplier *peer // of the last blocks of this download; nil if it has none

	pollID, queryID uint64 // random, so that no answer to an earlier process counts
	nextPoll        clock.Instant
	progressed      clock.Instant
	patience        time.Duration

	hasTarget bool
	target    message.Seq // the backup must reach this block
}

func connect(cfg Config) (c *cluster, err error) {
	c = &cluster{
		Config: cfg, inbox: make(chan frame), done: make(chan struct{}), door: backup.Validator(cfg.Genesis, cfg.Epochs),
		pollID: rand.Uint64(), clock: clock.System(), patience: patienceMin, //nolint:gosec // it need only differ
	}
	c.queryID, c.progressed = c.pollID, c.clock.Now()
	c.resetPeers()
	c.net, err = cfg.Connect(func(from transport.Peer, data []byte) {
		select {
		case c.inbox <- frame{from, data}:
		case <-c.done:
		}
	})
	return c, err
}

func (c *cluster) close() {
	close(c.done)
	_ = c.net.Close() // a client has no listener
}

// resetPeers passes to the members of the validator's epoch. Read points of earlier epochs do not count (spec Q2).
func (c *cluster) resetPeers() {
	old := c.peers
	c.peers = nil
	for _, m := range c.door.Members().List() {
		p := &peer{}
		if i := slices.IndexFunc(old, func(p *peer) bool { return p.Key == m.Key }); i >= 0 {
			p = old[i]
		}
		p.Member, p.points = m, false
		c.peers = append(c.peers, p)
	}
}

func encode(m message.Message) []byte {
	b, _ := wire.Append(nil, m) // questions have no lists and no signatures
	return b
}

func (c *cluster) send(to transport.Peer, m message.Message) bool {
	return c.net.Send(to, transport.Frame{Data: encode(m)})
}

// await keeps the members' reports up to date for some time. It returns early with the answer of a peer to the current
// query.
func (c *cluster) await(ctx context.Context, from *peer, d time.Duration) (*message.Backup, error) {
	for end := c.clock.Now().Add(d); c.clock.Now().Before(end); {
		if err := c.poll(); err != nil {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-c.After(min(end.Sub(c.clock.Now()), pollEvery)):
		case f := <-c.inbox:
			if m := c.receive(f); m != nil && from != nil && f.from == from.Key && m.ID == c.queryID {
				return m, nil
			}
		}
	}
	return nil, nil
}

// poll asks all members for their state if that is due, and fails if waiting longer is useless.
func (c *cluster) poll() error {
	every := pollEvery
	if !c.hasTarget {
		every /= 4 // the links are still coming up
	}
	if c.clock.Now().Before(c.nextPoll) {
		return nil
	}
	c.nextPoll = c.clock.Now().Add(every)
	for _, p := range c.peers {
		c.send(p.Key, &message.FetchEpoch{Epoch: c.door.Members().Epoch()})
		c.send(p.Key, &message.FetchBackup{ID: c.pollID, Query: encode(&message.Hello{Cluster: c.door.Cluster()})})
	}
	switch weak := c.door.Members().Quorums().Weak(); {
	case c.power(func(p *peer) bool { return c.code(p) == message.BackupDenied }) >= weak:
		return ErrDenied
	case c.power(func(p *peer) bool { return c.code(p) == message.BackupForeign }) >= weak:
		return errors.New("the replicas have another genesis; pass the genesis.toml of their cluster")
	case c.hasTarget || !c.overdue():
		return nil
	}
	return fmt.Errorf("no quorum has answered within %v: %s; if the cluster is down, save from the replicas' directories", c.Timeout, c.describe())
}

func (c *cluster) overdue() bool { return c.clock.Now().Sub(c.progressed) >= c.Timeout }

// receive handles a frame, and returns it if it may answer a query.
func (c *cluster) receive(f frame) *message.Backup {
	switch m, _ := wire.Decode(f.data); m := m.(type) {
	case *message.EpochStatus:
		c.follow(f.from, m)
		if i := c.door.Members().IndexOfKey(f.from); i >= 0 && m.Answer {
			c.peers[i].executed = m.Executed
		}
	case *message.Backup:
		if m.ID != c.pollID {
			return m
		}
		if i := c.door.Members().IndexOfKey(f.from); i >= 0 {
			c.onReport(c.peers[i], m)
		}
	}
	return nil
}

// follow learns of a change of members, and dials the new ones (spec G11).
func (c *cluster) follow(from transport.Peer, m *message.EpochStatus) {
	door, ask, err := c.door.Follow(m)
	if err != nil || door == c.door {
		return
	}
	c.door = door
	c.resetPeers()
	known := addrbook.Of(c.net.Links())
	addresses := addrbook.Next(known, door.Members())
	if ask != nil {
		c.send(from, ask)
		if _, member := addresses[from]; !member {
			addresses[from] = known[from] // it may be the only source of later certificates
		}
	}
	if e, ok := c.net.(interface {
		SetMembers(map[transport.Peer]string) error
	}); ok {
		_ = e.SetMembers(addresses) // a member that cannot be dialled is reported as unreachable
	}
}

func (c *cluster) link(to transport.Peer) transport.Link {
	for _, l := range c.net.Links() {
		if l.Peer == to {
			return l
		}
	}
	return transport.Link{}
}

func (c *cluster) onReport(p *peer, m *message.Backup) {
	holds, _ := wire.Decode(m.Data)
	p.report, p.offers, m.Data = m, nil, nil
	if m.Code != message.BackupOK {
		return
	}
	if h, ok := holds.(*message.Holds); ok {
		p.offers = slices.DeleteFunc(h.Snapshots, func(s message.SnapshotCert) bool { return c.door.SnapshotCert(&s) != nil })
		if h.First <= c.Genesis.RootSeq()+1 {
			p.offers = append(p.offers, message.SnapshotCert{})
		}
	}
	if m.Abstains || m.Epoch != c.door.Members().Epoch() || p.points && p.point <= m.ReadPoint {
		return
	}
	p.points, p.point = true, m.ReadPoint
	// The target is the lowest block that is at or above the read points of a quorum (spec K3).
	for _, top := range c.peers {
		below := c.power(func(p *peer) bool { return p.points && p.point <= top.point })
		if below >= c.door.Members().Quorums().Quorum() && (!c.hasTarget || top.point < c.target) {
			c.hasTarget, c.target = true, top.point
		}
	}
}

func (c *cluster) power(counts func(*peer) bool) (sum uint64) {
	for _, p := range c.peers {
		if counts(p) {
			sum += p.Power
		}
	}
	return sum
}

// code returns the outcome of the last poll of a peer.
func (c *cluster) code(p *peer) message.BackupCode {
	if l := c.link(p.Key); !l.Connected && errors.Is(l.LastErr, transport.ReasonNotAdmitted) {
		return message.BackupDenied
	}
	if p.report == nil {
		return message.BackupMissing
	}
	return p.report.Code
}

// outdated reports whether a weak quorum is in a later recovery generation.
func (c *cluster) outdated(again uint64) bool {
	return c.power(func(p *peer) bool { return p.report != nil && p.report.Again > again }) >= c.door.Members().Quorums().Weak()
}

// describe says what each member does.
func (c *cluster) describe() string {
	var list []string
	for _, p := range c.peers {
		state := "answers"
		switch l := c.link(p.Key); {
		case c.code(p) == message.BackupDenied:
			state = "refuses the key"
		case !l.Connected:
			state = fmt.Sprintf("is unreachable (%v)", cmp.Or(l.LastErr, errors.New("no connection")))
		case p.report == nil:
			state = "does not answer"
		case !p.points:
			state = "does not vote in this epoch"
		}
		list = append(list, fmt.Sprintf("replica %d %s", p.ID, state))
	}
	return strings.Join(list, ", ")
}

// fetch asks each member once, and reports whether take has accepted an answer. take returns backup.ErrInvalid for a
// wrong one. If what is asked for exists, fetch fails with errUnavailable once a correct member has responded without
// it, so an outage does not discard the download.
//
// The timeout ends the backup only if all members were asked after it. Faulty members could otherwise use it up.
func (c *cluster) fetch(ctx context.Context, query message.Message, exists bool, take func(message.Message) error) (bool, error) {
	overdue := c.overdue()
	if done, err := c.askEach(ctx, query, take); done {
		return true, err
	}
	switch _, err := c.await(ctx, nil, pollEvery); { // for fresh reports
	case err != nil:
		return false, err
	case exists && c.power(func(p *peer) bool { return p.responded }) >= c.door.Members().Quorums().Weak():
		return false, errUnavailable
	case overdue:
		return false, fmt.Errorf("no progress for %v on the way to block %d: %s", c.Timeout, c.target, c.describe())
	}
	return false, nil
}

// askEach asks one member after the other, and reports whether the fetch has ended. The member that has cost the least
// time so far goes first, so a slow one gets no more of the time than any other. Members whose blocks have led nowhere
// go last.
func (c *cluster) askEach(ctx context.Context, query message.Message, take func(message.Message) error) (done bool, err error) {
	order, late := slices.Clone(c.peers), false
	slices.SortStableFunc(order, func(a, b *peer) int {
		return cmp.Or(cmp.Compare(a.deadEnds, b.deadEnds), cmp.Compare(a.spent, b.spent))
	})
	for _, p := range order {
		p.responded = false
		if p.report == nil || p.report.Code != message.BackupOK {
			continue
		}
		began := c.clock.Now()
		answer, err := c.ask(ctx, p, encode(query))
		took := c.clock.Now().Sub(began)
		p.spent, late = p.spent+took, late || took >= c.patience
		if err != nil {
			return true, err
		}
		if err = take(answer); !errors.Is(err, backup.ErrInvalid) {
			c.progressed = c.clock.Now()
			if q, ok := query.(*message.Fetch); ok && q.Bodies {
				c.supplier = p
			}
			return true, err
		}
		p.spent += pollEvery
	}
	if late {
		c.patience = min(2*c.patience, max(c.Timeout/2, patienceMin))
	}
	return false, nil
}

// ask collects the slices of one answer. It returns nil if the peer has none, or does not send it in time.
func (c *cluster) ask(ctx context.Context, p *peer, query []byte) (message.Message, error) {
	c.queryID++
	if c.queryID == c.pollID {
		c.queryID++
	}
	var whole []byte
	for end := c.clock.Now().Add(c.patience); c.send(p.Key, &message.FetchBackup{ID: c.queryID, Offset: uint32(len(whole)), Query: query}); {
		m, err := c.await(ctx, p, end.Sub(c.clock.Now()))
		if m != nil && m.Code == message.BackupBusy {
			if _, err = c.await(ctx, nil, pause); err == nil {
				continue
			}
		}
		p.responded = m != nil && !m.More
		if m == nil || m.Code != message.BackupOK || len(m.Data) == 0 || len(whole)+len(m.Data) > wire.FrameMax {
			return nil, err
		}
		whole = append(whole, m.Data...)
		if !m.More {
			answer, _ := wire.Decode(whole)
			return answer, nil
		}
	}
	return nil, nil
}
