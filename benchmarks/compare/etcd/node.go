package etcd

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/twothirds-bft/twothirds/benchmarks/compare/ledger"
	"github.com/twothirds-bft/twothirds/benchmarks/internal/keyed"
	"github.com/twothirds-bft/twothirds/transport"
)

const (
	tick          = 100 * time.Millisecond
	electionTicks = 30 // 3 s, three times etcd's default, so that a busy machine causes no elections

	// etcd's values for the message size, the messages in flight to a follower, the applied entries between
	// compactions, and the entries retained for lagging followers.
	sizePerMsgMax  = 1 << 20
	inflightMax    = 512
	compactEntries = 10_000
	catchUpEntries = 5_000

	idBytes = 8 // size of the ID that precedes an operation in frames and entries
)

// request is a client's operation, prefixed with its ID.
type request struct {
	from transport.Peer
	data []byte
}

// origin identifies the client that waits for an entry.
type origin struct {
	from transport.Peer
	id   uint64 // the client's ID for the operation
}

// inbox holds the input that has arrived since the last loop iteration.
type inbox struct {
	messages []*raftpb.Message
	requests []request
	reads    []request
	campaign bool // start an election without waiting for a timeout
}

// node is one replica. Its loop owns everything but the inbox and the atomics.
type node struct {
	crown  func(term, leader uint64) // called with the current term and leader
	raft   *raft.RawNode
	memory memory
	disk   disk
	ledger *ledger.Ledger
	links  transport.Endpoint
	peers  []transport.Peer // indexed by raft ID minus 1

	mu   sync.Mutex
	in   inbox
	wake chan struct{}
	quit chan struct{}
	done chan struct{}

	leader       atomic.Uint64 // as known to this node
	term         atomic.Uint64
	syncs        atomic.Uint64
	bytes        atomic.Uint64
	orderedReads atomic.Uint64
	failure      atomic.Pointer[error]

	next      uint64            // number of the next proposal of this node
	waiting   map[uint64]origin // by that number
	applied   uint64
	compacted uint64
	position  uint64 // number of writes executed
	table     keyed.Table
	reads     reads
}

// raftConfig returns etcd's configuration with a longer election timeout.
func raftConfig(id uint64, storage raft.Storage) *raft.Config {
	return &raft.Config{
		ID: id, Storage: storage, ElectionTick: electionTicks, HeartbeatTick: 1,
		MaxSizePerMsg: sizePerMsgMax, MaxInflightMsgs: inflightMax, CheckQuorum: true, PreVote: true, Logger: quiet{},
	}
}

// receive is the transport's handler. Members send raft messages, and all other peers are clients.
func (n *node) receive(from transport.Peer, data []byte) {
	if !n.isMember(from) {
		switch {
		case len(data) < idBytes:
		case binary.LittleEndian.Uint64(data)&unordered != 0:
			n.push(func(in *inbox) { in.reads = append(in.reads, request{from, data}) })
		default:
			n.push(func(in *inbox) { in.requests = append(in.requests, request{from, data}) })
		}
		return
	}
	m := new(raftpb.Message)
	if proto.Unmarshal(data, m) == nil {
		n.push(func(in *inbox) { in.messages = append(in.messages, m) })
	}
}

func (n *node) isMember(p transport.Peer) bool {
	for _, member := range n.peers {
		if member == p {
			return true
		}
	}
	return false
}

func (n *node) push(add func(*inbox)) {
	n.mu.Lock()
	add(&n.in)
	n.mu.Unlock()
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

func (n *node) take() inbox {
	n.mu.Lock()
	defer n.mu.Unlock()
	in := n.in
	n.in = inbox{}
	return in
}

// run is the node's loop. Each iteration handles all waiting input with one proposal, one write and one sync.
func (n *node) run() {
	defer close(n.done)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-n.quit:
			return
		case <-ticker.C:
			n.raft.Tick()
		case <-n.wake:
			n.step(n.take())
		}
		for n.askIndex(); n.raft.HasReady(); n.askIndex() {
			if err := n.handle(n.raft.Ready()); err != nil {
				n.failure.Store(&err)
				return
			}
		}
	}
}

// step passes the input to raft. Messages that raft rejects, such as those of an old term, are dropped.
func (n *node) step(in inbox) {
	if in.campaign {
		_ = n.raft.Campaign()
	}
	for _, m := range in.messages {
		_ = n.raft.Step(m)
	}
	n.reads.next = append(n.reads.next, in.reads...)
	if len(in.requests) == 0 || n.raft.BasicStatus().RaftState != raft.StateLeader {
		return
	}
	entries := make([]*raftpb.Entry, len(in.requests))
	for i, r := range in.requests {
		n.next++
		n.waiting[n.next] = origin{r.from, binary.LittleEndian.Uint64(r.data)}
		binary.LittleEndian.PutUint64(r.data, n.next)
		entries[i] = &raftpb.Entry{Data: r.data}
	}
	_ = n.raft.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: proto.Uint64(n.raft.BasicStatus().ID), Entries: entries})
}

// handle processes a Ready. As in etcd, a leader sends before it syncs (Ongaro's dissertation, section 10.2.1), and reads do not wait for the sync.
func (n *node) handle(rd raft.Ready) error {
	status := n.raft.BasicStatus()
	leads := status.RaftState == raft.StateLeader
	n.leader.Store(status.Lead)
	n.term.Store(status.GetTerm())
	n.crown(status.GetTerm(), status.Lead)
	if leads {
		n.send(rd.Messages)
	}
	n.answerReads(rd.ReadStates)
	if err := n.disk.save(&rd); err != nil {
		return err
	}
	n.syncs.Store(n.disk.syncs)
	n.bytes.Store(n.disk.bytes)
	if !leads {
		n.send(rd.Messages)
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		if err := n.memory.SetHardState(rd.HardState); err != nil {
			return err
		}
	}
	if err := n.memory.Append(rd.Entries); err != nil {
		return err
	}
	n.apply(rd.CommittedEntries)
	n.answerReads(nil)
	n.raft.Advance(rd)
	return n.compact()
}

func (n *node) send(messages []*raftpb.Message) {
	for _, m := range messages {
		data, err := proto.Marshal(m)
		if err != nil {
			panic(fmt.Sprintf("etcd: encode a raft message: %v", err))
		}
		n.links.Send(n.peers[m.GetTo()-1], transport.Frame{Class: transport.Bulk, Data: data})
	}
}

// apply executes entries and answers the clients of this node, all operations of a client in one frame.
func (n *node) apply(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	ops := make([][]byte, 0, len(entries))
	replies := make(map[transport.Peer][]byte)
	for _, e := range entries {
		n.applied = e.GetIndex()
		data := e.GetData()
		if len(data) < idBytes { // a new leader's empty entry
			continue
		}
		op := data[idBytes:]
		if !keyed.Is(op, keyed.Read) {
			ops = append(ops, op)
			n.position++
		}
		if keyed.Is(op, keyed.Write) {
			n.table.Put(op, n.position)
		}
		number := binary.LittleEndian.Uint64(data)
		if o, ours := n.waiting[number]; ours {
			delete(n.waiting, number)
			replies[o.from] = appendReply(replies[o.from], o.id, n.result(op))
		}
	}
	if len(ops) > 0 {
		n.ledger.Add(ops...)
	}
	n.reply(replies)
}

// result returns the result of the operation that was executed last: the value of a read, or the position of a write.
func (n *node) result(op []byte) []byte {
	switch {
	case keyed.Is(op, keyed.Read):
		n.orderedReads.Add(1)
		return n.table.Get(op)
	case keyed.Is(op, keyed.Write):
		return binary.LittleEndian.AppendUint64(nil, n.position)
	}
	return nil
}

func (n *node) reply(replies map[transport.Peer][]byte) {
	for to, data := range replies {
		n.links.Send(to, transport.Frame{Class: transport.Bulk, Data: data})
	}
}

// compact discards old entries, except those that an active follower still needs.
func (n *node) compact() error {
	if n.applied < n.compacted+compactEntries+catchUpEntries {
		return nil
	}
	keep := n.applied - catchUpEntries
	n.raft.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.RecentActive {
			keep = min(keep, p.Match)
		}
	})
	if keep <= n.compacted {
		return nil
	}
	n.compacted = keep
	if err := n.memory.Compact(keep); err != nil {
		return err
	}
	return n.disk.Truncate(keep)
}

// stop ends the loop, then the links, then the log.
func (n *node) stop() error {
	close(n.quit)
	<-n.done
	err := n.links.Close()
	e := n.disk.Close()
	if err == nil {
		err = e
	}
	if failed := n.failure.Load(); failed != nil {
		return *failed
	}
	return err
}
