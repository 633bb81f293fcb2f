package transfer

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// repeatVotes is the interval in which votes are sent again to a member that still needs them.
	repeatVotes = 5 * clock.Second
	// repeatHolds is the interval in which HOLDS is sent again though nothing has changed: a full queue may have
	// dropped it.
	repeatHolds = 30 * clock.Second
)

// Config describes a replica. With neither KeepBytes nor Every set it makes no snapshots.
type Config struct {
	KeeperConfig

	// Oldest and Newest are the versions of the application's rules that this program plays.
	Oldest, Newest uint32
	// Again is the recovery generation. Snapshots of an earlier one are not fetched (spec C6).
	Again uint64
	// Rate limits the bytes of snapshots that are sent in a second; 0 means TransferRate.
	Rate uint64
}

// Machine combines the Keeper, Fetcher and Server of one replica, and says which messages are sent to whom.
type Machine struct {
	cfg     Config
	keeper  *Keeper
	fetcher *Fetcher
	server  *Server
	peers   []peer         // by index of the member
	first   message.Seq    // first block in the log
	holds   *message.Holds // this replica's HOLDS, nil if it has changed

	withdrawn   bool           // a snapshot that was offered is gone, so even an empty HOLDS is news
	executed    message.Seq    // the last block that was executed
	repair      repair         // see Lost
	requestRoot message.Digest // of requests for a new snapshot
}

// peer is what is known of a member, and when it is sent something again.
type peer struct {
	linked bool
	holds  *message.Holds // its newest HOLDS on this link, nil if none has come

	nextVotes clock.Instant // when this replica's votes are sent again
	nextHolds clock.Instant // when this replica's HOLDS is sent again; zero: at once
	told      bool          // it has this replica's request for a new snapshot

	request request // its last request for a new snapshot that was honoured
}

// Outgoing is a message to a member.
type Outgoing struct {
	To  message.ReplicaID
	Msg message.Message
}

// Output is what the caller has to do, in the order of its fields.
type Output struct {
	KeeperOutput
	// Send has the messages for others. New requests are among them, so that members answer while the caller writes.
	Send []Outgoing
	FetcherOutput

	// Answer is a request that the caller has to answer now with a STATE, whose length it then passes to Sent. nil:
	// none.
	Answer *Ask
	// Fill is the block up to which this replica should propose filler blocks while it is the primary, or 0.
	Fill message.Seq
	// Next is when to call Output again if nothing happens until then; zero: never.
	Next clock.Instant
}

// NewMachine returns the Machine of a replica that starts without links. here and log are as for NewKeeper, and first
// is the first block in the log. Stable must be called before any other method.
func NewMachine(cfg Config, here []Own, log []Mark, first message.Seq) *Machine {
	m := &Machine{
		cfg: cfg, keeper: NewKeeper(cfg.KeeperConfig, here, log), server: NewServer(cfg.Members, cfg.Rate),
		fetcher: NewFetcher(FetcherConfig{Members: cfg.Members, Oldest: cfg.Oldest, Newest: cfg.Newest, Again: cfg.Again}),
		peers:   make([]peer, cfg.Members.Len()), first: max(first, 1), requestRoot: requestRoot(cfg.Again),
	}
	if len(log) > 0 {
		m.executed = log[len(log)-1].Seq
	}
	return m
}

// peer returns what is known of a member, or nil for this replica and for those that are no members.
func (m *Machine) peer(id message.ReplicaID) *peer {
	if i := m.cfg.Members.Index(id); i >= 0 && id != m.cfg.Self {
		return &m.peers[i]
	}
	return nil
}

// Linked says that a new link to a member has come up. What was under way on an older one is lost.
func (m *Machine) Linked(id message.ReplicaID) {
	if p := m.peer(id); p != nil {
		m.Unlinked(id)
		*p = peer{linked: true, request: p.request}
		m.fetcher.Linked(id)
	}
}

// Unlinked says that there is no link to a member any more.
func (m *Machine) Unlinked(id message.ReplicaID) {
	if p := m.peer(id); p != nil && p.linked {
		p.linked = false
		m.fetcher.Unlinked(id)
		m.server.Unlinked(id)
	}
}

// Take takes a message of a member. It uses STATUS, SNAPSHOT, HOLDS, FETCH-STATE and STATE and ignores others. A STATE
// takes about a millisecond.
func (m *Machine) Take(id message.ReplicaID, msg message.Message, now clock.Instant) {
	p := m.peer(id)
	if p == nil {
		return
	}
	switch msg := msg.(type) {
	case *message.Status:
		m.fetcher.Stable(id, msg.Stable)
	case *message.Snapshot:
		m.keeper.Vote(msg)
	case *message.Holds:
		p.holds = msg
		m.fetcher.Hear(id, msg)
		for i := range msg.Snapshots {
			m.keeper.Certificate(&msg.Snapshots[i])
		}
	case *message.FetchState:
		if msg.Root == m.requestRoot {
			m.onRequest(p, msg.Seq, now)
		} else {
			m.server.Asked(id, msg)
		}
	case *message.State:
		m.fetcher.Take(id, msg, now)
	}
}

// Signed takes this replica's own vote for a snapshot, signed.
func (m *Machine) Signed(v *message.Snapshot) {
	m.keeper.Vote(v)
	for i := range m.peers {
		m.peers[i].nextVotes = clock.Instant{}
	}
}

// Executed says that a block was executed and, at a checkpoint, how long the log is up to there. It reports whether the
// caller must begin a snapshot of the state. Written or Failed says how that ends.
func (m *Machine) Executed(at Mark) (begin bool) {
	m.fetcher.Executed()
	if m.executed = at.Seq; at.Seq%m.cfg.Interval != 0 {
		return false
	}
	return m.makes() && m.keeper.Checkpoint(at) || m.requested(at.Seq) && m.keeper.begin(at.Seq, true)
}

// makes reports whether this replica is configured to make snapshots.
func (m *Machine) makes() bool { return m.cfg.KeepBytes > 0 || m.cfg.Every > 0 }

// Written says that a snapshot is durable and was read back.
func (m *Machine) Written(seq message.Seq, root message.Digest, size uint64) {
	m.keeper.Written(seq, root, size)
}

// Failed says that a snapshot could not be made, or must not be used.
func (m *Machine) Failed(seq message.Seq) {
	if s := m.keeper.find(seq); s != nil && s.Cert != nil {
		m.holds, m.withdrawn = nil, true
	}
	m.keeper.Failed(seq)
}

// Stable says that a checkpoint is stable at this replica. The replica needs all blocks above it, also those that it
// has executed: once its window is full, only a member that has all of them and a later stable checkpoint can help it.
func (m *Machine) Stable(seq message.Seq) {
	m.keeper.Stable(seq)
	m.fetcher.Needs(seq + 1)
}

// KeepFrom returns the first block that the log must keep, or 0 if nothing may be removed. See Keeper.KeepFrom.
func (m *Machine) KeepFrom(applied message.Seq) message.Seq { return m.keeper.KeepFrom(applied) }

// Floor is KeepFrom, and says why. See Keeper.Floor.
func (m *Machine) Floor(applied message.Seq) (from message.Seq, why string) {
	return m.keeper.Floor(applied)
}

// Size returns the number of bytes of all snapshots.
func (m *Machine) Size() uint64 { return m.keeper.Size() }

// Cut says that the blocks below first were removed from the log.
func (m *Machine) Cut(first message.Seq) {
	if first > m.first {
		m.first, m.holds = first, nil
	}
}

// Refetched says that lost blocks were fetched again, so that the log now begins at block first.
func (m *Machine) Refetched(first message.Seq) { m.first, m.holds = first, nil }

// Begin follows Output.Open, see Fetcher.Begin.
func (m *Machine) Begin(s *State, here func(message.Digest) bool, now clock.Instant) {
	m.fetcher.Begin(s, here, now)
}

// Unwritten says that a part of a state could not be written to disk. See Fetcher.Unwritten.
func (m *Machine) Unwritten(now clock.Instant) { m.fetcher.Unwritten(now) }

// Sent says how long an answer was.
func (m *Machine) Sent(bytes int, now clock.Instant) { m.server.Sent(bytes, now) }

// Progress returns the state that is being fetched and the number of chunks that are still to come. See
// Fetcher.Progress.
func (m *Machine) Progress() (s *State, left int) { return m.fetcher.Progress() }

// Output returns what the caller has to do. It must be called after each input, and at the time that the last output
// names.
func (m *Machine) Output(now clock.Instant) Output {
	out := Output{KeeperOutput: m.keeper.Output(), FetcherOutput: m.fetcher.Output(now)}
	out.Next = out.FetcherOutput.Next
	for _, a := range out.Ask {
		out.Send = append(out.Send, Outgoing{a.To, &a.FetchState})
	}
	changed := m.holds == nil || len(out.Store) > 0
	if changed {
		m.holds = m.keeper.Holds(m.first)
	}
	if len(out.Store) > 0 {
		m.onCertified()
	}
	m.request(now, &out)
	out.Fill = m.fill()
	for i := range m.peers {
		m.tell(i, changed, now, &out)
	}
	next, at, ok := m.server.Next(now)
	if ok {
		out.Answer, at = &next, now // another request may be waiting
	}
	out.wakeAt(at)
	return out
}

// wakeAt makes Next no later than t, unless t is zero.
func (o *Output) wakeAt(t clock.Instant) {
	if !t.IsZero() && (o.Next.IsZero() || t.Before(o.Next)) {
		o.Next = t
	}
}

// tell sends a member what it should know: HOLDS, unless this replica has all blocks and no snapshots, as replicas of
// older releases do, and votes.
func (m *Machine) tell(i int, changed bool, now clock.Instant, out *Output) {
	p, to := &m.peers[i], m.cfg.Members.At(i).ID
	if !p.linked {
		return
	}
	if h := m.holds; h.First > 1 || len(h.Snapshots) > 0 || m.withdrawn {
		if changed || !now.Before(p.nextHolds) {
			p.nextHolds = now.Add(repeatHolds)
			out.Send = append(out.Send, Outgoing{to, h})
		}
		out.wakeAt(p.nextHolds)
	}
	votes := m.keeper.Votes(p.holds)
	if len(votes) > 0 && !now.Before(p.nextVotes) {
		p.nextVotes = now.Add(repeatVotes)
		for _, v := range votes {
			out.Send = append(out.Send, Outgoing{to, v})
		}
	}
	if len(votes) > 0 {
		out.wakeAt(p.nextVotes)
	}
}
