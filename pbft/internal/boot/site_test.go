package boot

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// A site is the disk of the only member, on which a test puts parts of a chain. Block 1 opens a session of the member,
// and each later block appends one letter to the state.
type site struct {
	*parttest.Node

	t     *testing.T
	chain []core.Decided // block 1 is the first
	dir   recovery.Files
	ctx   context.Context //nolint:containedctx // it interrupts the starts

	again       uint64 // the recovery generation of the starts, and of what the test writes
	accept      message.Seq
	results     message.Seq // Options.AcceptResults
	corrections strings.Builder
	compacts    bool
	versions    func() (oldest, newest uint32)
	damaged     bool                    // the log says that it has skipped records, so a start reads the whole chain
	fail        func(call string) error // is called before each call of the storage or the application, unless it is nil
	warnings    strings.Builder         // of the last start
	level       slog.Level              // the lowest that warnings takes
	last        uint64                  // the log says that its entries end here, unless it is 0

	peersHaveVersions bool // Options.PeersHaveVersions of a restored cluster
}

// letters returns the state after a block.
func letters(seq message.Seq) string { return "bcdefghijkl"[:max(seq, 1)-1] }

// newSite returns a site whose block 6 has further requests, if any are given.
func newSite(t *testing.T, further ...message.Request) *site {
	d := &site{Node: parttest.NewNode(t), t: t, ctx: t.Context(), level: slog.LevelWarn}
	log := faultyLog{d.Log, d}
	var err error
	d.Store, err = logstore.Open(log, logstore.Config{Cluster: d.Door.Cluster(), Interval: parttest.Interval, Bootstrap: true, Logger: d.Life.Log})
	require.NoError(t, err)
	d.dir = recovery.Files{Files: log}
	at, q := message.Root(d.Door.Cluster()), message.Request{Client: d.Key.Public(), Type: message.RequestOpen, Number: 1}
	for seq := message.Seq(1); seq <= 12; seq++ {
		requests := []message.Request{q}
		if seq == 6 {
			for _, r := range further {
				r.Client, r.Session = q.Client, q.Session
				requests = append(requests, r)
			}
		}
		b := &message.Block{
			Header:  message.Header{Seq: seq, PayloadKind: message.PayloadBatch},
			Payload: &message.Payload{Raw: message.AppendBatch(nil, requests), Requests: requests},
		}
		b.Header.SetPayload(b.Payload.Raw)
		next := message.Point{Seq: seq, Chain: at.Chain.Extend(b.Header.Digest())}
		d.chain, at = append(d.chain, core.Decided{Block: *b, Parent: at.Chain, Point: next}), next
		q = message.Request{Client: q.Client, Session: message.SessionID{Seq: 1}, Number: uint64(seq), Op: []byte{'a' + byte(seq)}}
	}
	return d
}

// after has an empty application execute the blocks up to seq, and returns its executor and its digests.
func (d *site) after(seq message.Seq, app application) (*exec.Executor, core.Executed) {
	x := exec.New(d.Config(app, app.execute))
	require.NoError(d.t, x.AskVersions())
	for i := range d.chain[:seq] {
		_, err := x.Execute(&d.chain[i], nil, nil)
		require.NoError(d.t, err)
	}
	e, err := x.Digests()
	require.NoError(d.t, err)
	return x, e
}

func (d *site) write(r core.Record) {
	_, err := d.Store.Write([]core.Output{{Persist: []core.Record{r}}}, nil, true)
	require.NoError(d.t, err)
}

// blocks writes the blocks from first to last.
func (d *site) blocks(first, last message.Seq) {
	for _, b := range d.chain[first-1 : last] {
		d.write(core.Record{Kind: core.RecordBlock, Parent: b.Parent, Block: &b.Block})
	}
}

func votes(seq message.Seq) []message.CertVote {
	return []message.CertVote{{Seq: seq, Sig: make([]byte, message.SignatureSize)}}
}

// stable writes the certificates of checkpoints.
func (d *site) stable(seqs ...message.Seq) {
	for _, seq := range seqs {
		x, e := d.after(seq, d.volatile())
		cert := &message.CheckpointCert{Seq: seq, Chain: x.Point().Chain, State: e.State, Clients: e.Clients, Votes: votes(seq)}
		cert.SetAgain(d.again)
		d.write(core.Record{Kind: core.RecordStable, Message: cert})
	}
}

// decided writes a commit certificate.
func (d *site) decided(seq message.Seq) {
	d.write(core.Record{Kind: core.RecordCommit, Message: &message.CommitCert{Seq: seq, Chain: d.chain[seq-1].Point.Chain, Votes: votes(seq)}})
}

// compacted writes a log that has given up the blocks up to its stable checkpoint.
func (d *site) compacted(stable message.Seq) {
	require.NoError(d.t, d.Store.Compact(stable+1))
	d.stable(stable)
}

// table writes the session table after a block.
func (d *site) table(seq message.Seq) {
	x, _ := d.after(seq, d.volatile())
	require.NoError(d.t, d.Store.SaveTable(seq, x.Table()))
}

// oldTable writes an encoded session table as release 0.1 did, without the members' offers.
func (d *site) oldTable(seq message.Seq, table []byte) {
	const entryTable = 3
	require.NoError(d.t, d.Log.Write([]storage.Record{{Index: uint64(seq), Data: append([]byte{entryTable}, table...)}}))
	require.NoError(d.t, d.Store.KeepTables([]message.Seq{seq}))
}

// logged writes a snapshot into the log.
func (d *site) logged(seq message.Seq) {
	x, e := d.after(seq, d.volatile())
	d.Store.PutTable(seq, x.Table(), append(e.State[:], letters(seq)...), append(d.Store.Tables(), seq))
	_, err := d.Store.Write(make([]core.Output, 1), nil, true)
	require.NoError(d.t, err)
}

// snapshot writes a snapshot file, with a note of how it has restored.
func (d *site) snapshot(seq message.Seq, outcome recovery.Outcome) *snapshot.Manifest {
	return d.snapshotOf(d.volatile(), seq, outcome)
}

// wrongSnapshot writes the snapshot file of an application that has computed another state.
func (d *site) wrongSnapshot(seq message.Seq) {
	app := d.volatile()
	app.Data = []byte("?")
	d.snapshotOf(app, seq, recovery.NotTried)
}

func (d *site) snapshotOf(app application, seq message.Seq, outcome recovery.Outcome) *snapshot.Manifest {
	x, e := d.after(seq, app)
	w := snapshot.NewWriter(d.dir, snapshot.Manifest{Point: x.Point(), State: e.State, Clients: e.Clients, Again: d.again})
	_, err := x.Snapshot(w)
	require.NoError(d.t, err)
	m, err := w.Commit()
	require.NoError(d.t, errors.Join(err, w.Close(), d.dir.WriteNote(m, outcome)))
	return m
}

// certified writes a snapshot file and its certificate.
func (d *site) certified(seq message.Seq, outcome recovery.Outcome) {
	require.NoError(d.t, d.dir.WriteCert(&message.SnapshotCert{Seq: seq, Root: d.snapshot(seq, outcome).Root(), Votes: votes(seq)}))
}

// files describes the snapshot files, oldest first.
func (d *site) files() []recovery.File {
	list, err := d.dir.Survey(d.Store.Certificate, d.again)
	require.NoError(d.t, err)
	return list
}

func (d *site) executor(app application) *apply.Executor {
	l := parttest.NewLife(d.t)
	d.warnings.Reset()
	l.Log = slog.New(slog.NewTextHandler(&d.warnings, &slog.HandlerOptions{Level: d.level}))
	cfg := apply.Config{Config: d.Config(app, app.execute), Store: d.Store, Files: statesync.NewFiles(l, d.dir, nil), Again: d.again, Starting: d.ctx}
	cfg.App.Versions = d.versions
	return apply.New(l, cfg)
}

func (d *site) start(app application) (*Result, error) {
	return d.supervise(app, func() (*Result, error) {
		return Run(d.executor(app), Options{Accept: d.accept, AcceptResults: d.results, Compacts: d.compacts, Corrections: &d.corrections})
	})
}

// supervise repeats a refused start as a supervisor does, and requires it to be refused again (spec R7). It returns the
// outcome of the first start. A start is not repeated if it asks for another, or if the test has injected a fault.
func (d *site) supervise(app any, start func() (*Result, error)) (*Result, error) {
	d.t.Helper()
	tape := volatileState(app)
	initial := slices.Clone(tape.Data)
	from, err := start()
	if err == nil || d.fail != nil || errors.Is(err, ErrStartAgain) || strings.Contains(err.Error(), errInjected.Error()) {
		return from, err
	}
	tape.Data = initial
	_, second := start()
	require.Error(d.t, second, "the second start accepts what the first has refused: %v", err)
	return nil, err
}

// volatileState returns what an application loses when its process ends.
func volatileState(app any) *parttest.Tape {
	switch a := app.(type) {
	case *volatile:
		return &a.Tape
	case *parttest.Tape:
		return a
	}
	return new(parttest.Tape)
}

// startsAt requires a start to succeed with the state after a block.
func (d *site) startsAt(seq message.Seq, app application) *Result {
	d.t.Helper()
	from, err := d.start(app)
	require.NoError(d.t, err)
	require.Equal(d.t, seq, from.Core.Executed.Seq)
	require.Equal(d.t, letters(seq), app.state())
	return from
}

var errInjected = errors.New("injected fault")

// failing makes all calls of one method fail.
func (d *site) failing(method string) {
	d.fail = func(call string) error {
		if call == method {
			return errInjected
		}
		return nil
	}
}

// call is the hook of each method that can fail.
func (d *site) call(method string) error {
	if d.fail == nil {
		return nil
	}
	return d.fail(method)
}

// attempt calls f unless the site makes the method fail.
func attempt[T any](d *site, method string, f func() (T, error)) (zero T, err error) {
	if err := d.call(method); err != nil {
		return zero, err
	}
	return f()
}

type faultyLog struct {
	*memory.Log

	site *site
}

func (l faultyLog) Sync() error { return errors.Join(l.site.call("Sync"), l.Log.Sync()) }

func (l faultyLog) Last() uint64 { return cmp.Or(l.site.last, l.Log.Last()) }

func (l faultyLog) Entries(index uint64, prefix ...byte) ([][]byte, error) {
	return attempt(l.site, "Entries", func() ([][]byte, error) { return l.Log.Entries(index, prefix...) })
}

func (l faultyLog) Heads(first, last uint64, n int) ([]storage.Record, error) {
	return attempt(l.site, "Heads", func() ([]storage.Record, error) { return l.Log.Heads(first, last, n) })
}

func (l faultyLog) CreateFile(name string) (storage.NewFile, error) {
	return attempt(l.site, "CreateFile", func() (storage.NewFile, error) { return l.Log.CreateFile(name) })
}

func (l faultyLog) OpenFile(name string) (storage.File, error) {
	return attempt(l.site, "OpenFile", func() (storage.File, error) { return l.Log.OpenFile(name) })
}

func (l faultyLog) Damage() []error {
	if l.site.damaged {
		return []error{storage.ErrCorrupt}
	}
	return nil
}

type application interface {
	Digest() message.Digest
	execute(exec.Batch) [][]byte
	state() string
}

// volatile is an application whose methods fail as its site says.
type volatile struct {
	parttest.Tape

	site *site
}

func (d *site) volatile() *volatile { return &volatile{site: d} }

// lossy returns an application that restores a wrong state.
func (d *site) lossy() *volatile { return &volatile{site: d, Lossy: true} }

func (a *volatile) execute(b exec.Batch) [][]byte { return a.Append(b.Executed) }
func (a *volatile) state() string                 { return string(a.Data) }

func (a *volatile) Digest() message.Digest {
	if err := a.site.call("Digest"); err != nil {
		panic(err)
	}
	return a.Tape.Digest()
}

func (a *volatile) Restore(r io.Reader) error {
	if err := a.site.call("Restore"); err != nil {
		return err
	}
	return a.Tape.Restore(r)
}

// durable is an application that keeps its state.
type durable struct {
	volatile

	applied message.Seq
	metas   map[message.Seq][]byte
}

// durable returns an application that has applied the blocks up to seq.
func (d *site) durable(seq message.Seq) *durable {
	a := &durable{site: d, metas: map[message.Seq][]byte{}}
	d.after(seq, a)
	return a
}

func (a *durable) execute(b exec.Batch) [][]byte {
	results := a.volatile.execute(b)
	a.applied, a.metas[b.Point.Seq] = b.Point.Seq, exec.Meta(b.Point, b.Before, results, nil)
	return results
}

func (a *durable) Applied() (message.Seq, error)        { return a.applied, a.site.call("Applied") }
func (a *durable) Meta(seq message.Seq) ([]byte, error) { return a.metas[seq], a.site.call("Meta") }
func (a *durable) Forget(message.Seq) error             { return a.site.call("Forget") }

func (a *durable) Restore(r io.Reader) error {
	err := a.volatile.Restore(r)
	if err == nil {
		a.applied = message.Seq(len(a.Data) + 1)
	}
	return err
}
