package virtual

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/replica/preference"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// executor holds the session table and the application, which counts operations and adds each to a CRC-32C. The
// application is volatile (spec X7): after a crash it resumes from a snapshot at the stable checkpoint.
type executor struct {
	id       message.ReplicaID
	table    *session.Table
	interval message.Seq // blocks between checkpoints
	seq      message.Seq
	ops      uint64
	sum      uint32
	results  [][]byte // buffer for the results of one block

	snapshots map[message.Seq]snapshot // by checkpoint, from the stable one on; nil in runs without a fault
}

// snapshot is the state of an executor at a checkpoint.
type snapshot struct {
	table *session.Table
	ops   uint64
	sum   uint32
}

// save takes a snapshot if the executor is at a checkpoint.
func (x *executor) save() {
	if x.snapshots != nil && x.seq%x.interval == 0 {
		x.snapshots[x.seq] = snapshot{x.table.Clone(), x.ops, x.sum}
	}
}

// rewind returns to the snapshot at a checkpoint, if the executor has passed it. A restart needs this because execution
// may run ahead of the commit certificates in the log.
func (x *executor) rewind(to message.Seq) {
	if s, ok := x.snapshots[to]; ok && to < x.seq {
		x.seq, x.table, x.ops, x.sum = to, s.table.Clone(), s.ops, s.sum
	}
}

// clientReplies are replies to one client that are sent in one frame.
type clientReplies struct {
	to   message.PublicKey
	list []message.Reply
}

// replyBatches collects replies by client, in the order of each client's first one.
type replyBatches struct {
	list  []clientReplies
	index map[message.PublicKey]int
}

func (l *replyBatches) add(to message.PublicKey, m message.Reply) {
	i, ok := l.index[to]
	if !ok {
		if l.index == nil {
			l.index = make(map[message.PublicKey]int)
		}
		i = len(l.list)
		l.index[to] = i
		l.list = append(l.list, clientReplies{to: to})
	}
	l.list[i].list = append(l.list[i].list, m)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// state returns the application's state: an 8-byte count and a 4-byte checksum.
func (x *executor) state() (d message.Digest) {
	binary.BigEndian.PutUint64(d[:], x.ops)
	binary.BigEndian.PutUint32(d[8:], x.sum)
	return d
}

// execute executes a block and returns the replies that its clients want. The result of an operation is its position.
func (x *executor) execute(d *core.Decided, preferences *preference.Table) []clientReplies {
	x.seq = d.Point.Seq
	reqs := d.Block.Payload.Requests
	var out replyBatches
	crowded := preference.Crowded(reqs, preference.FewClients)
	run := func(outcomes []session.Outcome) ([][]byte, error) { return x.apply(reqs, outcomes), nil }
	err := x.table.Execute(x.seq, reqs, run, func(i int, o session.Outcome) {
		if !d.Old && (!crowded || !preference.Optional(&o) || preferences.Wanted(&reqs[i])) {
			out.add(reqs[i].Client, x.reply(x.seq, &reqs[i], &o))
		}
	})
	if err != nil {
		panic(err) // apply returns a result for each operation
	}
	x.save()
	return out.list
}

// apply is the application: it returns the results of the operations that are to be executed.
func (x *executor) apply(reqs []message.Request, outcomes []session.Outcome) [][]byte {
	x.results = x.results[:0]
	for i := range reqs {
		if outcomes[i].Verdict != session.Execute {
			continue
		}
		for op := range reqs[i].Ops() {
			x.ops++
			x.sum = crc32.Update(x.sum, castagnoli, op)
			x.results = append(x.results, binary.BigEndian.AppendUint64(nil, x.ops))
		}
	}
	return x.results
}

func (x *executor) reply(seq message.Seq, q *message.Request, o *session.Outcome) message.Reply {
	m := o.Conclude(seq, q)
	m.Replica, m.Number = x.id, q.Number
	return m
}

// answer returns the replies to requests that were executed before.
func (x *executor) answer(list []message.Request) []clientReplies {
	var out replyBatches
	for i := range list {
		q := &list[i]
		if o := x.table.Judge(q); o.Verdict != session.Execute && o.Verdict != session.Opened {
			out.add(q.Client, x.reply(0, q, &o))
		}
	}
	return out.list
}

// after returns what the core must know about the last executed block.
func (x *executor) after() core.Executed {
	e := core.Executed{Seq: x.seq}
	if x.seq%x.interval == 0 {
		e.State, e.Clients = x.state(), x.table.Digest()
	}
	return e
}

// replay executes blocks from the log.
func (x *executor) replay(list []core.RestoredBlock) {
	for i := range list {
		x.execute(&core.Decided{Block: list[i].Block, Point: message.Point{Seq: list[i].Block.Header.Seq}}, new(preference.Table))
	}
}

// mirror copies the table without its replies.
func (x *executor) mirror() *session.Table {
	cfg := x.table.Config()
	cfg.Replies = false
	m, err := session.Restore(cfg, x.table.AppendSnapshot(nil))
	if err != nil {
		panic(err) // a table can always restore its own snapshot
	}
	return m
}

// executing returns the CPU time of executing a block.
func (c *Costs) executing(b *message.Block) time.Duration {
	cost := c.Block
	for i := range b.Payload.Requests {
		cost += c.Request + time.Duration(max(b.Payload.Requests[i].Count()-1, 0))*c.Operation
	}
	return cost
}

// replyCost returns the CPU time of sending replies.
func (r *replica) replyCost(list []clientReplies) (cost time.Duration) {
	c := r.w.costs()
	for i := range list {
		cost += c.Frame + c.Wake + perByte(c.Wire, message.RepliesSize(list[i].list))
	}
	return cost
}

// sendReplies sends replies to clients. Replies that leave together have the same delay, apart from the delays between
// regions.
func (r *replica) sendReplies(blocks [][]clientReplies) {
	for _, list := range blocks {
		if len(list) == 0 || r.failing == benchmarks.NoReplies {
			continue
		}
		bytes := 0
		for i := range list {
			bytes += message.RepliesSize(list[i].list)
		}
		r.clientFrames += len(list)
		r.spent.ClientBytes += uint64(bytes)
		at := r.line.depart(r.w.now, bytes, true).Add(r.w.spread(r.w.cfg.Near))
		at = at.Add(r.spoil(list))
		view := r.filter.View
		for _, l := range list {
			c := r.w.byKey[l.to]
			here := &c.links[r.at].here
			*here = latest(*here, at.Add(r.w.apart(c, r, message.RepliesSize(l.list))))
			r.w.later(*here, func() { c.hear(r.at, view, l.list) })
		}
	}
}

// spoil falsifies replies or returns how long they are delayed, if the replica fails in such a way.
func (r *replica) spoil(list []clientReplies) (delay time.Duration) {
	if r.failing == benchmarks.LateReplies {
		return benchmarks.ReplyDelay
	}
	if r.failing == benchmarks.FalseReplies {
		for _, l := range list {
			for i := range l.list {
				l.list[i].Seq++
			}
		}
	}
	return 0
}

// tellClients announces the view, with a reply that belongs to no request, to all clients (spec X2).
func (r *replica) tellClients() {
	var out replyBatches
	for _, c := range r.w.clients {
		out.add(c.key, message.Reply{Replica: r.id})
	}
	r.sendReplies([][]clientReplies{out.list})
}

// refuse tells clients that the request pool is full.
func (r *replica) refuse(list []message.Request) {
	var out replyBatches
	for i := range list {
		q := &list[i]
		out.add(q.Client, message.Reply{Replica: r.id, Number: q.Number, Session: q.Session, Code: message.ReplyBusy})
	}
	r.sendReplies([][]clientReplies{out.list})
}
