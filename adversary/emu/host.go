package emu

import (
	"errors"
	"math"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// ErrDown is returned for messages to a replica that has crashed or stopped.
var ErrDown = errors.New("emu: the replica is down")

// turnsMost bounds the turns for one input. A correct replica needs fewer.
const turnsMost = 1000

// boot starts the replica from its disk. It rebuilds the application up to the stable checkpoint, where the core
// continues (spec X7).
func (d *Driver) boot(first bool) {
	d.t.Helper()
	r := core.Assemble(d.disk, d.root)
	d.executor = d.newExecutor()
	for _, b := range d.indexed().Decided(d.root.Seq, r.State.Low) {
		d.must(d.executor.Apply(&b, nil, nil))
	}
	d.must(d.executor.ForCore(&r))
	r.Now, r.Bootstrap = d.now, first
	d.release = core.NewRelease(d.cfg.Self, false, &r)
	n, err := node.New(node.Config{
		Core: core.Config{
			Self: d.cfg.Self, Members: d.members, Root: d.root, Interval: d.cfg.Interval, Window: d.cfg.Window,
			BlockRequests: d.cfg.Batch, TimeoutFloor: d.cfg.TimeoutFloor, TimeoutCap: d.cfg.TimeoutCap, Sessions: d.sessions,
		},
		Sign:        func(m message.Signed) (message.Verified, error) { return d.door.Sign(d.signer, d.cfg.Self, m) },
		SignRequest: func(q *message.Request) error { return d.door.SignRequest(d.signer, q) },
		Validator:   d.Door,
	}, r)
	d.must(err)
	d.node = n
	d.settle()
}

// newExecutor returns an executor at block 0. Its application keeps a hash of the executed blocks.
func (d *Driver) newExecutor() *exec.Executor {
	var state message.Digest
	x := exec.New(exec.Config{Cluster: d.door.Cluster(), Members: d.members, Key: d.signer.Public(), Interval: d.cfg.Interval, Sessions: d.sessions, App: exec.App{
		Execute: func(b exec.Batch) [][]byte {
			state = state.Extend(b.Point.Chain)
			return make([][]byte, b.Operations())
		},
		Digest: func() message.Digest { return state },
	}})
	d.must(x.AskVersions())
	return x
}

// must fails the test if there is an error.
func (d *Driver) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("emu: %v", err)
	}
}

// indexed returns the blocks and checkpoint certificates on the disk.
func (d *Driver) indexed() *logstore.Memory {
	var m logstore.Memory
	for i := range d.disk {
		m.Add(&d.disk[i])
	}
	return &m
}

// settle runs the replica until it is idle.
func (d *Driver) settle() {
	d.t.Helper()
	for range turnsMost {
		busy := d.turn()
		if !d.holdDisk {
			busy = d.sync() || busy
		}
		if !d.holdApp {
			busy = d.execute() || busy
		}
		if !busy {
			return
		}
	}
	d.t.Fatalf("emu: the replica never becomes idle; %s", d.state())
}

// turn ends a turn of the node, and carries out the effects that need not wait for the disk (spec N7). It reports
// whether there was anything to do.
func (d *Driver) turn() (busy bool) {
	if d.node == nil {
		return false
	}
	d.must(d.node.Begin(d.now, node.Input{}))
	for {
		o, more, err := d.node.Output(d.now)
		d.must(err)
		busy, d.unsynced = busy || !o.Empty(), append(d.unsynced, o.Persist...)
		for i := range o.Persist {
			if e := o.Persist[i].Evidence; e != nil {
				d.evidence = append(d.evidence, e)
			}
		}
		now := d.release.Take(o)
		d.carryOut(&now)
		if o.Fault != nil {
			d.fault, d.node = o.Fault, nil
			d.log("stops: %v", o.Fault)
		}
		if !more {
			return busy
		}
	}
}

// sync makes the written records durable, and carries out the effects that were waiting for them.
func (d *Driver) sync() bool {
	batch, _ := d.release.Write()
	d.disk, d.unsynced = append(d.disk, d.unsynced...), nil
	free := d.release.Written(true)
	for i := range free {
		d.carryOut(&free[i])
	}
	return len(batch) > 0
}

// carryOut sends and executes what an output has released.
func (d *Driver) carryOut(o *core.Output) {
	d.send(o.Early)
	d.send(o.Send)
	for _, b := range o.Execute {
		d.decided[b.Point.Seq] = b.Point.Chain
		d.log("decides %s", d.point(b.Point))
	}
	d.pending = append(d.pending, o.Execute...)
	d.serve(o.Serve)
}

func (d *Driver) execute() bool {
	if d.node == nil || len(d.pending) == 0 {
		return false
	}
	for i := range d.pending {
		e, err := d.executor.Execute(&d.pending[i], nil, nil)
		d.must(err)
		d.node.Executed(d.now, node.Execution{Executed: e})
	}
	d.pending = nil
	return true
}

// send adds messages to the list of sent ones.
func (d *Driver) send(list []core.Outgoing) {
	for _, o := range list {
		frame, err := wire.Append(nil, o.Msg)
		if err != nil {
			d.t.Fatalf("emu: the replica sent a message that cannot be encoded: %v", err)
		}
		switch m := o.Msg.(type) {
		case *message.Body:
			d.names.add(m.Parent, &m.Header, m.Payload)
		case *message.NewView:
			d.enter(m)
		}
		if m, ok := o.Msg.(message.Signed); ok {
			d.remember(m)
		}
		s := Sent{All: o.All, To: o.To, Msg: o.Msg, Frame: frame}
		d.sent = append(d.sent, s)
		if o.Msg.Kind() != message.KindStatus {
			d.log("%s", d.describeSent(&s))
		}
	}
}

// remember keeps the replica's signature, so that others can forward it.
func (d *Driver) remember(m message.Signed) {
	id, sig := m.Author()
	signed := string(m.AppendSigned(nil, d.door.Cluster()))
	if id != d.cfg.Self || d.signatures[signed] != nil {
		return
	}
	d.signatures[signed] = sig
	d.signed = append(d.signed, m)
}

// serve answers pulls from the log.
func (d *Driver) serve(list []core.Serve) {
	for _, s := range list {
		if m := d.indexed().Answer(s, math.MaxInt); m != nil {
			d.send([]core.Outgoing{{To: s.To, Msg: m}})
		}
	}
}

// HoldDisk delays all syncs until Sync. Messages that depend on them are not sent.
func (d *Driver) HoldDisk() { d.holdDisk = true }

// Sync completes the delayed syncs and ends HoldDisk.
func (d *Driver) Sync() {
	d.t.Helper()
	d.holdDisk = false
	d.settle()
}

// HoldApplication delays the execution of decided blocks until Execute.
func (d *Driver) HoldApplication() { d.holdApp = true }

// Execute executes the delayed blocks and ends HoldApplication.
func (d *Driver) Execute() {
	d.t.Helper()
	d.holdApp = false
	d.settle()
}

// Crash stops the replica. If HoldDisk is in effect, the first keep unsynced records survive.
func (d *Driver) Crash(keep int) {
	d.disk = append(d.disk, d.unsynced[:min(keep, len(d.unsynced))]...)
	d.node, d.unsynced, d.pending, d.holdDisk, d.holdApp = nil, nil, nil, false, false
	d.log("crashes")
}

// Stop shuts the replica down gracefully: all records are durable, including one that marks the clean shutdown.
func (d *Driver) Stop() {
	last := d.node.Core().Stop()
	d.Crash(math.MaxInt)
	d.disk = append(d.disk, last)
}

// Restart starts the replica again from its durable records (spec R2).
func (d *Driver) Restart() {
	d.t.Helper()
	d.fault = nil
	d.log("restarts")
	d.boot(false)
}

// Advance lets time pass, with a tick at each of the replica's deadlines.
func (d *Driver) Advance(by clock.Duration) {
	d.t.Helper()
	end := d.now.Add(by)
	for ticks := 0; !d.deadline().IsZero() && !d.deadline().After(end); ticks++ {
		if ticks == turnsMost {
			d.t.Fatalf("emu: the replica's deadline does not advance; %s", d.state())
		}
		if at := d.deadline(); at.After(d.now) {
			d.now, ticks = at, 0
		}
		d.settle()
	}
	d.now = end
}

// Tick lets time pass until the replica's next deadline, if there is one.
func (d *Driver) Tick() {
	d.t.Helper()
	if at := d.deadline(); !at.IsZero() {
		d.Advance(max(at.Sub(d.now), 0))
	}
}

// deadline returns when the replica's next turn is due, or the zero Instant.
func (d *Driver) deadline() clock.Instant {
	if d.node == nil {
		return clock.Instant{}
	}
	return d.node.Deadline()
}
