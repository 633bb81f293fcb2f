package replicasim

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// appKind says which optional interfaces the application implements.
type appKind string

const (
	appVolatile           appKind = "volatile"
	appSnapshotter        appKind = "snapshotter"
	appFreezer            appKind = "freezer"
	appDurable            appKind = "durable"
	appDurableSnapshotter appKind = "durable-snapshotter"
	appStore              appKind = "state"
)

func (k appKind) durable() bool {
	return k == appDurable || k == appDurableSnapshotter || k == appStore
}
func (k appKind) snapshots() bool { return k != appVolatile && k != appDurable }

// An operation consists of an id of four bytes, one of these types, and padding.
const (
	opPlain  = 'p'
	opTricky = 't' // a wrong program records it as markWrong
	opText   = 'x' // sets the note to textNote
	opBinary = 'b' // sets the note to binaryNote, which a lossy snapshot turns into mangledNote
	opHeavy  = 'h' // is charged for heavyBytes that it does not write, except on package state
	opLong   = 'l' // has longBytes after the entry in its result

	markWrong = 'w'

	textNote, binaryNote, mangledNote = 'n', 0xff, '?'
)

// entry records one executed operation. It begins the operation's result. Its fields are exported for encoding/binary.
type entry struct {
	Position uint32
	ID       uint32 // 0 for an operation of a Byzantine replica
	Block    message.Seq
	Version  uint32
	Mark     byte // the type of the operation, or markWrong
}

func (e entry) bytes() []byte {
	b := binary.BigEndian.AppendUint32(nil, e.Position)
	b = binary.BigEndian.AppendUint32(b, e.ID)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Block))
	return append(binary.BigEndian.AppendUint32(b, e.Version), e.Mark)
}

func (e entry) result() []byte {
	if e.Mark == opLong {
		return append(e.bytes(), make([]byte, longBytes)...)
	}
	return e.bytes()
}

// notes has the note that an operation sets, by its type.
var notes = map[byte]byte{opText: textNote, opBinary: binaryNote}

// state is the replicated state: the whole history, so that the checks can see every loss or repetition, and one
// register. A copy is not affected by later changes, because entries are only appended.
type state struct {
	seq     message.Seq
	note    byte
	entries []entry
	chain   pbft.Digest // of the entries
}

func (s *state) add(e entry) {
	s.entries, s.chain = append(s.entries, e), sha256.Sum256(append(s.chain[:], e.bytes()...))
}

func (s *state) digest() pbft.Digest { return sha256.Sum256(append(s.chain[:], s.note)) }

func (s *state) write(w io.Writer, lossy bool) error {
	b := append(binary.BigEndian.AppendUint64(nil, uint64(s.seq)), s.note)
	if lossy && s.note == binaryNote {
		b[8] = mangledNote
	}
	for _, e := range s.entries {
		b = append(b, e.bytes()...)
	}
	_, err := w.Write(b)
	return err
}

func readState(r io.Reader) (state, error) {
	b, err := io.ReadAll(r)
	if err != nil {
		return state{}, err
	}
	if len(b) < 9 {
		return state{}, io.ErrUnexpectedEOF
	}
	s := state{seq: message.Seq(binary.BigEndian.Uint64(b)), note: b[8]}
	for rest := bytes.NewReader(b[9:]); rest.Len() > 0; {
		var e entry
		if err := binary.Read(rest, binary.BigEndian, &e); err != nil {
			return state{}, err
		}
		s.add(e)
	}
	return s, nil
}

// program is the build of the application that a replica runs.
type program struct {
	wrong   bool   // like a setting, it is no part of pbft.Config.Program
	version uint32 // the newest that it supports
	oldest  uint32
}

// database is the storage of a durable application. A flush is atomic and survives power failures.
type database struct {
	state state
	metas map[message.Seq][]byte
	files *vfs.MemFS // of appStore, which otherwise uses only state.seq

	opens   uint64 // of files
	spoiled bool   // no start has surely repaired the markers since spoilMarkers
}

func (d *database) clone() *database {
	out := &database{state: d.state, metas: map[message.Seq][]byte{}, files: d.files, spoiled: d.spoiled}
	out.crash(false, 0)
	out.state.entries = slices.Clip(out.state.entries)
	maps.Copy(out.metas, d.metas)
	return out
}

// app is one instance of the application. It implements pbft.Application, pbft.Querier, pbft.EventSource and
// pbft.Versioned, and the types below add the other interfaces.
type app struct {
	cluster *cluster
	program program
	process *process // nil for a scratch instance

	executing  atomic.Bool
	aborted    atomic.Bool
	views      atomic.Int64  // that are open
	operations atomic.Uint64 // executed since the start has finished its replay
	postponed  atomic.Uint64 // likewise

	mu       sync.Mutex
	live     *database
	stored   *database
	restored message.Seq // block of the snapshot that Restore was given
	computed []entry     // by this instance
}

var errDatabase = errors.New("the application's database has failed")

// newApp returns an instance that starts from stored, and its form for the replica.
func newApp(c *cluster, prog program, p *process, stored *database) (*app, pbft.Application) {
	a := &app{cluster: c, program: prog, process: p, live: stored.clone(), stored: stored}
	return a, map[appKind]pbft.Application{
		appVolatile: a, appSnapshotter: snapshotter{a}, appFreezer: freezer{snapshotter{a}},
		appDurable: durable{a}, appDurableSnapshotter: durableSnapshotter{durable{a}},
	}[c.config.App]
}

func (a *app) state() state {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.live.state
}

func (a *app) Versions() (oldest, newest uint32) { return a.program.oldest, a.program.version }

func (a *app) Digest() pbft.Digest {
	s := a.state()
	return s.digest()
}

func (a *app) Execute(b *pbft.Block) [][]byte {
	a.executing.Store(true)
	defer a.executing.Store(false)
	a.begin(b)
	return a.applyAll(b)
}

// begin checks that a block is the next one, and injects the faults of its execution.
func (a *app) begin(b *pbft.Block) {
	if a.process != nil {
		a.process.node.lag()
		a.cluster.toil(b)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &a.live.state
	if b.Seq != s.seq+1 {
		a.cluster.fail("execution order", "the application got block %d after block %d", b.Seq, s.seq)
	}
	if b.Version < a.program.oldest || b.Version > a.program.version {
		a.cluster.fail("execution order", "the application got block %d of the unsupported version %d", b.Seq, b.Version)
	}
	s.seq = b.Seq
	if a.process != nil && a.process.node.aborts.Swap(false) {
		s.add(entry{Block: b.Seq, Mark: markWrong}) // no snapshot or checkpoint may have this half-executed state
		a.aborted.Store(true)
		b.Abort(errDatabase)
	}
}

// applyAll executes the operations that fit into the block's budget.
func (a *app) applyAll(b *pbft.Block) [][]byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &a.live.state
	results := b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
		skipped := isReading(op)
		if a.cluster.config.Envelopes {
			op.Data = a.open(op.Data)
			skipped = op.Data == nil
		}
		if skipped {
			a.operations.Add(1)
			return nil
		}
		e := a.entryOf(b, op, uint32(len(s.entries)))
		result := e.result()
		if !budget.Charge(e.written(), len(result)) {
			return nil
		}
		s.note = cmp.Or(notes[e.Mark], s.note)
		s.add(e)
		a.computed = append(a.computed, e)
		a.operations.Add(1)
		a.cluster.watches.emit(e)
		return result
	})
	a.notePostponed(b)
	return results
}

// entryOf checks an operation, and returns the entry that it adds unless it is postponed.
func (a *app) entryOf(b *pbft.Block, op pbft.Op, position uint32) entry {
	c := a.cluster
	if told, _ := c.blockEpochs.LoadOrStore(b.Seq, op.Members.Epoch()); told != op.Members.Epoch() {
		c.fail("epochs", "applications got block %d with the members of epochs %d and %d", b.Seq, told, op.Members.Epoch())
	}
	if isQuery(op.Data) {
		c.fail("executed query", "the application got a query as an operation of block %d", b.Seq)
	}
	e := entry{Position: position, Block: b.Seq, Version: b.Version, Mark: opPlain}
	if c.config.Envelopes || c.clientKeys[op.Client] || c.clients.inBurst(op) {
		e.ID, e.Mark = binary.BigEndian.Uint32(op.Data), op.Data[4]
	}
	if e.Mark == opTricky && a.program.wrong {
		e.Mark = markWrong
		c.miscomputed.Store(true)
	}
	return e
}

type snapshotter struct{ *app }

func (a snapshotter) Snapshot(w io.Writer) error {
	s := a.state()
	return s.write(w, a.cluster.config.Lossy)
}

func (a snapshotter) Restore(r io.Reader) error {
	s, err := readState(r)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.live, a.restored = (&database{state: s}).clone(), s.seq
	return nil
}

type freezer struct{ snapshotter }

// Freeze returns a function that takes a few blocks' time, so that faults strike while a snapshot is being written.
func (a freezer) Freeze() (func(io.Writer) error, error) {
	s := a.state()
	return func(w io.Writer) error {
		pause(int(s.seq % 5))
		return s.write(w, a.cluster.config.Lossy)
	}, nil
}

type durable struct{ *app }

func (a durable) Execute(b *pbft.Block) [][]byte {
	results := a.app.Execute(b)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.live.metas[b.Seq] = b.Meta(results)
	if int(b.Seq)%a.cluster.config.Flush == a.cluster.config.Phase {
		a.flush()
	}
	return results
}

// flush stores the live state, unless the process dies first. a.mu is held.
func (a durable) flush() {
	if a.mayWrite() {
		*a.stored = *a.live.clone()
	}
}

func (a durable) mayWrite() bool { return a.process == nil || a.process.write() == nil }

func (a durable) Applied() (message.Seq, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stored.state.seq, nil
}

func (a durable) Meta(seq message.Seq) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m, ok := a.stored.metas[seq]; ok {
		return m, nil
	}
	return nil, fmt.Errorf("the meta of block %d is not stored", seq)
}

func (a durable) Forget(through message.Seq) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	old := func(seq message.Seq, _ []byte) bool { return seq <= through }
	maps.DeleteFunc(a.live.metas, old)
	if a.mayWrite() {
		maps.DeleteFunc(a.stored.metas, old)
	}
	return nil
}

type durableSnapshotter struct{ durable }

func (a durableSnapshotter) Snapshot(w io.Writer) error { return snapshotter{a.app}.Snapshot(w) }

func (a durableSnapshotter) Restore(r io.Reader) error {
	if err := (snapshotter{a.app}).Restore(r); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.flush()
	return nil
}
