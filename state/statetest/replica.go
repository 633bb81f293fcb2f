package statetest

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// internals has the methods of a state.Store that are no part of its API.
type internals = access.Store[*state.View]

// genesis is what the founders of a cluster have chosen.
type genesis struct {
	initialData string
	level       uint32
}

// replica is a store in memory, with the blocks and clock readings that a cluster would give it.
type replica struct {
	internals
	genesis

	store       *state.Store
	rules       state.Config
	expiriesMax int  // at one instant
	released    bool // it runs the old release of Upgrade, whose panics nobody can fix

	clock    time.Time
	seq      message.Seq
	version  uint32
	number   uint64 // of the last request
	open     bool   // the next operation joins the block of the last one
	late     bool   // the members owe readings, which the next operation overtakes
	expiries int    // since the last operation or change of the clock
	asides   int    // how often a deadline was set aside; all of those may run again at one instant

	logging bool
	log     []*call
	running *call         // that has begun last
	last    statedb.Image // the state after the last call, or at the beginning of the block
	failure *violation    // the first one

	tables  *tableObserver
	builds  []build    // copies of the replica share the array
	inJob   bool       // hasDueWork after the last block
	mistake *violation // see takeMistake
}

var members = sync.OnceValue(func() *message.Members {
	var list []message.Member
	for id := range message.ReplicaID(4) {
		list = append(list, message.Member{ID: id, Key: Key(fmt.Sprint("member ", id)).Public(), Power: 1})
	}
	m, err := message.NewMembers(0, list)
	must(err)
	return m
})

// must is for errors that only a bug in the library can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func newReplica(rules state.Config, g genesis, expiriesMax int) *replica {
	r := &replica{genesis: g, expiriesMax: expiriesMax, clock: storeprobe.Start}
	r.start(rules)
	return r
}

// start gives the replica an empty store.
func (r *replica) start(rules state.Config) {
	store, err := r.observed(rules).Open(statedb.InMemory)
	must(err)
	r.store, r.rules = store, rules
	r.internals, _ = extension.As[internals](store)
	traced, _ := extension.As[history.Store](store)
	traced.OnCall(r.endCall)
	r.OnFailure(r.failed)
	if r.released {
		r.OnPanic(func(extension.Panic) {})
	} else {
		r.FailOnPanic()
	}
	r.tables = &tableObserver{replica: r, last: make(map[string]any), seen: make(map[any]uint32)}
	r.Observe(r.tables)
	r.OnCharge(func(c storeprobe.Charge) { r.running.charge = c })
}

// restart moves the state to a new store through a snapshot.
func (r *replica) restart(rules state.Config) {
	var snapshot bytes.Buffer
	must(r.store.Snapshot(&snapshot))
	r.start(rules)
	must(r.store.Restore(&snapshot))
}

// rewound returns another replica that is as this one was before a call, for an experiment.
func (r *replica) rewound(c *call) *replica {
	other := &replica{genesis: r.genesis, expiriesMax: r.expiriesMax, released: r.released}
	other.start(r.rules)
	other.clock, other.seq, other.number = c.clock, c.seq-1, c.number-1
	other.logging = true
	other.Database().Load(c.before, other.seq)
	other.Read(func(v *state.View) { other.version = v.Version() })
	return other
}

// preview executes an operation on a copy of the replica.
func (r *replica) preview(in *input) *call {
	next := &call{clock: r.clock, seq: r.seq + 1, version: r.version, number: r.number + 1, before: r.image()}
	return r.rewound(next).apply(in.client, in.data, "")
}

func (r *replica) image() statedb.Image { return r.Database().Image() }

// failed receives the errors that no client gets.
func (r *replica) failed(function, subject string, err error) {
	c := r.running
	c.result = encode(nil, err)
	c.after = c.before
	switch aside, isAside := errors.AsType[extension.SetAsideError](err); {
	case isAside:
		r.noteAside(aside.Reason)
	case r.failure != nil, errors.Is(cmp.Or(c.err, err), state.ErrPastFailure):
	case function == "Migrate":
		r.failure = &violation{what: fmt.Sprintf("Migrate fails for version %s: %v", subject, err), advice: migrateFails, at: c}
	default:
		r.failure = r.expiryFailure(err)
	}
}

func (r *replica) blockOf(ops []pbft.Op) *pbft.Block {
	return &pbft.Block{Seq: r.seq, Ops: ops, Version: r.version, Level: r.level, InitialData: r.initialData}
}

// executeWith calls a function that passes a block to the store.
func (r *replica) executeWith(execute func()) {
	if r.logging {
		r.last = r.image()
	}
	r.tables.watch(execute)
	r.inJob = r.hasDueWork()
	r.checkBuilds()
}

// block executes a new block that has no operations of clients.
func (r *replica) block(readings []pbft.Op) {
	r.seq++
	r.open = false
	r.executeWith(func() { r.store.Execute(r.blockOf(readings)) })
}

// begin executes the first block of a version.
func (r *replica) begin(version uint32) {
	defer func() {
		if r.seq == 1 && r.running.function == "Migrate" && r.running.result == nil { // the store aborts if the first migration fails
			r.failed("Migrate", fmt.Sprint(version), fmt.Errorf("%v", recover()))
		}
	}()
	r.settle()
	r.version = version
	r.block(nil)
}

func (r *replica) beginApply(client message.PublicKey, data []byte, text string) (*call, pbft.Op) {
	if !r.open {
		r.seq++
	}
	r.open, r.expiries = true, 0
	r.number++
	c := r.note("Apply", text)
	session := message.SessionID{Seq: message.Seq(binary.BigEndian.Uint32(client[:])) + 1}
	return c, pbft.Op{Client: client, Session: session, Number: r.number, Data: bytes.Clone(data), Members: members()}
}

// query answers a query.
func (r *replica) query(client message.PublicKey, data []byte, text string) *call {
	c := r.note("Query", text)
	r.Database().TakeScanned()
	c.result = encode(r.answer(client, data))
	return c
}

// answer calls Query. In the old release a panic is a refusal, as it is in a cluster.
func (r *replica) answer(client message.PublicKey, data []byte) (answer []byte, err error) {
	defer func() {
		if r.released && recover() != nil {
			err = errors.New("the query has panicked")
		}
	}()
	r.tables.watch(func() { answer, err = r.store.Query(pbft.Query{Client: swapZeroKey(client), Data: bytes.Clone(data)}) })
	return answer, err
}

// swapZeroKey exchanges the zero key with another one, because the store would not limit its reads. The rules get it back.
func swapZeroKey(client message.PublicKey) message.PublicKey {
	zero, other := message.PublicKey{}, Key("zero key").Public()
	switch client {
	case zero:
		return other
	case other:
		return zero
	}
	return client
}

// settle submits the readings that the members owe, until no deadline is due.
func (r *replica) settle() {
	r.open, r.late = false, false
	for r.failure == nil {
		due := storeprobe.Readings(r, members(), r.clock)
		if len(due) == 0 {
			return
		}
		r.block(due)
	}
}

// idle moves the clock. It stops for each deadline, with a delay, and ends early after the given number of stops.
func (r *replica) idle(until time.Time, delay time.Duration, stops int) {
	r.settle()
	for ; stops > 0 && r.clock.Before(until) && r.failure == nil; stops-- {
		r.clock, r.expiries = until, 0
		if at, ok := r.NextDeadline(); ok && at.Add(delay).Before(until) {
			r.clock = at.Add(delay)
		}
		r.settle()
	}
}

// missDeadline moves the clock beyond the next deadline, or by a minute, while no readings are executed.
func (r *replica) missDeadline() {
	r.settle()
	r.clock = storeprobe.ToDeadline(r, r.clock).Add(time.Minute)
	r.late, r.expiries = true, 0
	r.note("", fmt.Sprintf("the time is %s, but a faulty member delays the members' readings", formatTime(r.clock)))
}

// keepFresh does what correct members do before an operation, if the rules need a fresh time.
func (r *replica) keepFresh() {
	if a := r.Agenda(); a != nil && a.Fresh && !r.late && a.Behind(readings.Nanos(r.clock)) {
		r.refresh()
	}
}

// refresh brings the agreed time up to the clock.
func (r *replica) refresh() {
	if !r.KeepsTime() {
		return
	}
	now := readings.Nanos(r.clock)
	reading := readings.Reading{Earliest: now, Latest: now, Block: r.seq}
	var ops []pbft.Op
	for _, m := range members().List() {
		ops = append(ops, pbft.Op{Client: m.Key, Data: reading.Op(), Members: members()})
	}
	r.block(ops)
	r.settle()
}
