package adversary

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/base/describe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// chronicle records the operations, results and restarts of the correct replicas' applications. It is an Invariant so
// that it receives events, and it never fails.
type chronicle struct {
	world   *World
	members []message.Member
	blocks  [][]solo.Op
	entries []entry
	first   map[message.Seq]int // index in entries of each block's first operation
	running map[int]instance    // by process
	clients map[message.PublicKey]int
}

// instance is an application as it was at its replica's last start or execution.
type instance struct {
	app     pbft.Application
	program session.Program
	seq     message.Seq
}

// entry is an operation or a restart.
type entry struct {
	op      solo.Op
	results []replicaResult // the first result, followed by those that differ from it
	restart string          // describes the restart; empty for an operation
}

type replicaResult struct {
	process int
	result  []byte
}

// Name implements Invariant.
func (*chronicle) Name() string { return "chronicle" }

// AtEnd implements Invariant.
func (*chronicle) AtEnd(*World) error { return nil }

// OnEvent implements Invariant.
func (c *chronicle) OnEvent(w *World, e Event) error {
	if c.world == nil {
		c.world, c.members = w, w.Scenario().Genesis().Members
		c.first, c.running, c.clients = map[message.Seq]int{}, map[int]instance{}, map[message.PublicKey]int{}
	}
	if e.Kind != Booted && e.Kind != Executed || !w.Correct(e.Replica) {
		return nil
	}
	app, seq := w.App(e.Replica)
	now := instance{app, session.ProgramOf(app), seq}
	last, again := c.running[e.Replica]
	c.running[e.Replica] = now
	replaced := again && isReplaced(last.app, app)
	switch {
	case e.Kind == Booted && again && now.program != last.program:
		c.restarted("replica %d restarts with a program that supports %v", e.Replica, now.program)
	case e.Kind == Booted && again:
		c.restarted("replica %d restarts", e.Replica)
	case e.Kind == Booted:
	case replaced && seq != last.seq+1:
		c.restarted("replica %d restores a snapshot from its peers", e.Replica)
		c.executed(e.Replica, e.Point.Seq)
	default:
		c.executed(e.Replica, e.Point.Seq)
		if replaced {
			c.restarted("restart replica %d: Snapshot, then Restore into a new instance", e.Replica)
		}
	}
	return nil
}

// isReplaced reports whether two values are known to be different instances. The simulator emits no event when it
// replaces a running replica's application.
func isReplaced(before, after pbft.Application) bool {
	a, b := reflect.ValueOf(before), reflect.ValueOf(after)
	if a.Kind() == reflect.Map && b.Kind() == reflect.Map {
		return a.UnsafePointer() != b.UnsafePointer()
	}
	return a.Comparable() && b.Comparable() && before != after
}

func (c *chronicle) restarted(format string, args ...any) {
	c.entries = append(c.entries, entry{restart: fmt.Sprintf(format, args...)})
}

func (c *chronicle) executed(process int, seq message.Seq) {
	ops, results := c.world.Executed(process)
	at, known := c.first[seq]
	if !known {
		at = len(c.entries)
		c.first[seq] = at
		var block []solo.Op
		for i := range ops {
			block = append(block, c.soloOp(&ops[i]))
			c.entries = append(c.entries, entry{op: block[i]})
		}
		if len(block) > 0 {
			c.blocks = append(c.blocks, block)
		}
	}
	for i := range min(len(results), len(ops), len(c.entries)-at) {
		x := &c.entries[at+i]
		if len(x.results) == 0 || !bytes.Equal(x.results[0].result, results[i]) {
			x.results = append(x.results, replicaResult{process, results[i]})
		}
	}
}

// soloOp converts an operation. Clients are numbered in the order of their first operations.
func (c *chronicle) soloOp(op *pbft.Op) solo.Op {
	if i := slices.IndexFunc(c.members, func(m message.Member) bool { return m.Key == op.Client }); i >= 0 {
		return solo.Op{Client: i, Member: op.Client, Data: op.Data, Members: op.Members}
	}
	if _, ok := c.clients[op.Client]; !ok {
		c.clients[op.Client] = len(c.clients)
	}
	return solo.Op{Client: c.clients[op.Client], Data: op.Data, Members: op.Members}
}

// operations returns the executed operations in order.
func (c *chronicle) operations() (list [][]byte) {
	for _, x := range c.entries {
		if x.op.Data != nil {
			list = append(list, x.op.Data)
		}
	}
	return list
}

// unexecuted returns the operations that were submitted but not recorded as executed, each in its own block.
func (c *chronicle) unexecuted() (blocks [][]solo.Op) {
	if c.world == nil {
		return nil
	}
	executed := map[string]int{}
	for _, op := range c.operations() {
		executed[string(op)]++
	}
	for _, h := range c.world.History() {
		executed[string(h.Input)]--
		if executed[string(h.Input)] >= 0 {
			continue
		}
		op := solo.Op{Client: h.Client, Data: h.Input, Members: c.world.Members()}
		if member := h.Client - c.world.Scenario().Clients; member >= 0 {
			op.Client, op.Member = member, c.members[member].Key
		}
		blocks = append(blocks, []solo.Op{op})
	}
	return blocks
}

// text lists the last entries. app describes their operations and results.
func (c *chronicle) text(app pbft.Application, last int) string {
	label := func(op solo.Op) string {
		if op.Member != (message.PublicKey{}) {
			return fmt.Sprintf("member %d: %s", op.Client, describe.Step(app, op.Data))
		}
		return describe.Step(app, op.Data)
	}
	var b strings.Builder
	number, width, from := 0, 0, max(len(c.entries)-last, 0)
	for _, x := range c.entries[from:] {
		width = max(width, min(len(label(x.op)), 60))
	}
	if from > 0 {
		fmt.Fprintf(&b, "     (earlier steps omitted: %d)\n", from)
	}
	for i, x := range c.entries {
		if x.restart == "" {
			number++
		}
		switch {
		case i < from:
		case x.restart != "":
			fmt.Fprintf(&b, "     %s\n", x.restart)
		default:
			fmt.Fprintf(&b, "%3d. %-*s", number, width, label(x.op))
			for k, r := range x.results {
				b.WriteString("   ")
				if k > 0 {
					fmt.Fprintf(&b, "replica %d: ", r.process)
				}
				b.WriteString(pbft.DescribeResult(app, x.op.Data, r.result))
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}
