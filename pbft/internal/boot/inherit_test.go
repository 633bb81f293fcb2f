package boot

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// restored is the disk of the only founder of a restored cluster, whose root is block 8.
type restored struct {
	genesis message.Genesis
	log     *memory.Log
	key     message.PublicKey
	again   uint64
	noFiles bool // the log does not implement storage.Files
	install func(*memory.Log) error
	site    *site           // says which calls of the log fail, and which versions the application supports
	store   *logstore.Store // of the last start
}

// past describes the old cluster, and what its backup shows of it.
type past struct {
	configured bool // its window of 64 is in the replicas' configuration, and not in the genesis
	snapshot   bool // the backup is a snapshot of the last block
	ended      bool // that block ends an epoch, and the backup has no checkpoint of it beside the epoch certificate
	tail       bool // a block with a repeated request follows the checkpoint

	// forge, unless it is nil, makes the backup begin with a snapshot of block 2, and may change its stream.
	forge func(stream []byte)
}

// idleClient has a session in the old cluster, and submits nothing.
var idleClient = message.PublicKey{9, 9, 9, 9}

func newRestored(t *testing.T) *restored { return past{}.restored(t) }

// restored installs a backup of four blocks that lead to the state "ab". The old cluster has a repeated request, and
// one whose number is outside its window of 64, but inside the new cluster's.
func (h past) restored(t *testing.T) *restored {
	must := func(err error) { t.Helper(); require.NoError(t, err) }
	key := backuptest.Must(crypto.Generate(rand.Reader))
	old := message.Genesis{Interval: 4, Unsigned: true, SessionWindow: 64, Members: []message.Member{{Key: key.Public(), Power: 1}}}
	table, app := session.New(backuptest.Must(session.Config{Replies: true}.Agreed(&old))), new(parttest.Tape)
	if h.configured {
		old.SessionWindow = 0
	}
	var file bytes.Buffer
	w := backuptest.Must(backup.NewWriter(&file, &old))
	epochs := w.Summary().Epochs
	must(table.Follow(epochs.Members(), nil))
	op := func(number uint64, text string) message.Request {
		return message.Request{Client: message.PublicKey{7}, Session: message.SessionID{Seq: 1}, Number: number, Op: []byte(text)}
	}
	at := w.Summary().Last
	sign := func(m message.Signed) []message.CertVote {
		return []message.CertVote{{Seq: at.Seq, Sig: backuptest.Must(key.Sign(m.AppendSigned(nil, epochs.Cluster())))}}
	}
	writeSnapshot := func(forge func([]byte)) {
		var stream []byte
		for _, section := range [][]byte{table.AppendSnapshot(nil), table.AppendOffers(nil)} {
			stream = append(binary.BigEndian.AppendUint32(stream, uint32(len(section))), section...)
		}
		stream = append(stream, app.Data...)
		forge(stream)
		m := &snapshot.Manifest{Point: at, State: app.Digest(), Clients: table.Digest(), Size: uint64(len(stream)), Chunks: []message.Digest{sha256.Sum256(stream)}}
		must(w.Snapshot(&message.SnapshotCert{Seq: at.Seq, Root: m.Root(), Votes: sign(&message.Snapshot{Seq: at.Seq, Root: m.Root()})}, m))
		must(w.Chunk(stream))
	}
	nextBlock := func(requests []message.Request) message.BlockData {
		b := message.BlockData{Header: message.Header{Seq: at.Seq + 1, PayloadKind: message.PayloadBatch}, Raw: message.AppendBatch(nil, requests)}
		b.Header.SetPayload(b.Raw)
		at = message.Point{Seq: b.Header.Seq, Chain: at.Chain.Extend(b.Header.Digest())}
		return b
	}
	commit := func() *message.CommitCert {
		return &message.CommitCert{Seq: at.Seq, Chain: at.Chain, Votes: sign(&message.Commit{Seq: at.Seq, Chain: at.Chain})}
	}
	var blocks []message.BlockData
	for _, requests := range [][]message.Request{
		{{Client: message.PublicKey{7}, Type: message.RequestOpen, Number: 1}, {Client: idleClient, Type: message.RequestOpen, Number: 1}},
		{op(1, "a")}, {op(1, "a"), op(100, "x")}, {op(2, "b")},
	} {
		blocks = append(blocks, nextBlock(requests))
		must(table.Execute(at.Seq, requests, func(outcomes []session.Outcome) ([][]byte, error) {
			return app.Append(exec.Batch{Requests: requests, Outcomes: outcomes}.Executed), nil
		}, func(int, session.Outcome) {}))
		if at.Seq == 2 && h.forge != nil {
			writeSnapshot(h.forge)
			blocks = nil
		}
	}
	body := message.CheckpointBody{
		Seq: at.Seq, Chain: at.Chain, State: app.Digest(), Clients: table.Digest(), Members: backuptest.Must(message.NewMembers(1, old.Members)).Digest(),
	}
	stable := (message.CheckpointCert{CheckpointBody: body, Votes: sign(&message.Checkpoint{CheckpointBody: body})})
	switch {
	case h.snapshot:
		writeSnapshot(func([]byte) {})
	case h.ended:
		must(w.Epochs(backuptest.Must(epochs.Extend(crypto.Ed25519{}, message.EpochCert{Stable: stable, Members: old.Members}))))
		must(w.Blocks(blocks, nil, commit()))
	default:
		must(w.Blocks(blocks, nil, &stable))
	}
	if h.tail {
		blocks = []message.BlockData{nextBlock([]message.Request{op(2, "b")})}
		must(w.Blocks(blocks, nil, commit()))
	}
	must(w.Close())

	f := backuptest.Must(backup.Found(bytes.NewReader(file.Bytes()), epochs.Cluster()))
	r := &restored{genesis: old, log: memory.New(), key: key.Public(), site: &site{t: t, ctx: t.Context()}}
	r.genesis.SessionWindow, r.genesis.Origin = 1024, f.Origin
	r.install = func(log *memory.Log) error { return f.Install(log, bytes.NewReader(file.Bytes())) }
	must(r.install(r.log))
	return r
}

func (r *restored) start(t *testing.T, app interface{ Digest() message.Digest }, execute func(exec.Batch) [][]byte) (*Result, error) {
	return r.site.supervise(app, func() (*Result, error) { return r.startOnce(t, app, execute) })
}

func (r *restored) startOnce(t *testing.T, app interface{ Digest() message.Digest }, execute func(exec.Batch) [][]byte) (*Result, error) {
	history, err := r.genesis.Epochs(nil, nil)
	require.NoError(t, err)
	l := parttest.NewLife(t)
	log := faultyLog{r.log, r.site}
	_, used := logstore.UsedBy(log.State)
	r.store, err = logstore.Open(log, logstore.Config{Cluster: history.Cluster(), Root: history.Root(), Interval: 4, Bootstrap: !used, Logger: l.Log})
	require.NoError(t, err)
	limits, err := session.Config{}.Agreed(&r.genesis)
	require.NoError(t, err)
	files := statesync.NewFiles(l, recovery.Files{Files: log}, nil)
	if r.noFiles {
		files = nil
	}
	bound := exec.App{Execute: execute, Digest: app.Digest, Versions: r.site.versions}
	bound.Resolve(app)
	return Run(apply.New(l, apply.Config{
		Config: exec.Config{
			App:     bound,
			Cluster: history.Cluster(), Members: history.Members(), Key: r.key, Interval: 4, Sessions: limits,
		},
		Store: r.store, Files: files, Again: r.again, Starting: r.site.ctx,
	}), Options{Genesis: &r.genesis, PeersHaveVersions: r.site.peersHaveVersions})
}

func (r *restored) startTape(t *testing.T, app *parttest.Tape) (*Result, error) {
	return r.start(t, app, func(b exec.Batch) [][]byte { return app.Append(b.Executed) })
}

// The old blocks are executed under the old limits, and the new cluster begins at its root without sessions (spec K7).
func TestInheritsTheBackup(t *testing.T) {
	r, app := newRestored(t), new(parttest.Tape)
	from, err := r.startTape(t, app)
	require.NoError(t, err)
	require.Empty(t, r.store.Tables())
	require.Equal(t, "ab", string(app.Data))
	require.EqualValues(t, 8, from.Core.Executed.Seq)
	require.EqualValues(t, 8, from.Core.State.Low.Seq)
	require.Zero(t, from.Core.Sessions.Len())
}

func TestBackupNeedsFiles(t *testing.T) {
	r := newRestored(t)
	r.noFiles = true
	_, err := r.startTape(t, new(parttest.Tape))
	require.ErrorContains(t, err, "needs a Log that implements storage.Files")
}

// A program that computes another state than the old cluster starts only in a later generation (spec K7).
func TestInheritedStateIsCompared(t *testing.T) {
	r := newRestored(t)
	_, err := r.startTape(t, &parttest.Tape{Data: []byte("?")})
	require.ErrorIs(t, err, life.ErrApplication)
	require.ErrorContains(t, err, "set again = 1")
	r.again = 1
	_, err = r.startTape(t, &parttest.Tape{Data: []byte("?")})
	require.NoError(t, err)
}

// The state is compared with the epoch certificates too, because a backup need not have any checkpoint (spec K7).
func TestEndOfAnEpochIsCompared(t *testing.T) {
	_, err := past{ended: true}.restored(t).startTape(t, new(parttest.Tape))
	require.NoError(t, err)
	_, err = past{ended: true}.restored(t).startTape(t, &parttest.Tape{Data: []byte("?")})
	require.ErrorContains(t, err, "its state after block 4")
}

// A limit may move from the old replicas' configuration into the new genesis. If it changes on the way, the session
// table's digest shows that, even while the application's state is the same (spec K7).
func TestLimitThatTheOldGenesisLeavesOpen(t *testing.T) {
	for _, old := range []past{{configured: true}, {configured: true, snapshot: true}} {
		r, app := old.restored(t), new(parttest.Tape)
		r.genesis.SessionWindow = 64
		_, err := r.startTape(t, app)
		require.NoError(t, err)
		require.Equal(t, "ab", string(app.Data))
	}
	r := newRestored(t)
	r.genesis.Sessions = 100
	_, err := r.startTape(t, new(parttest.Tape))
	require.ErrorContains(t, err, "the limits of sessions up to block 4 differ")

	r = past{snapshot: true}.restored(t)
	r.genesis.Sessions = 100
	_, err = r.startTape(t, new(parttest.Tape))
	require.NoError(t, err, "the snapshot shows that the old cluster had the default")
}

// ledger is a durable application whose process ends after a block.
type ledger struct {
	tape  parttest.Tape
	metas [][]byte
	crash message.Seq
	long  message.Seq // it charges this block for a long result
}

func (a *ledger) Digest() message.Digest               { return a.tape.Digest() }
func (a *ledger) Applied() (message.Seq, error)        { return message.Seq(len(a.metas)), nil }
func (a *ledger) Meta(seq message.Seq) ([]byte, error) { return a.metas[seq-1], nil }

func (a *ledger) Forget(through message.Seq) error {
	clear(a.metas[:through])
	return nil
}

func (a *ledger) execute(b exec.Batch) [][]byte {
	if b.Point.Seq == a.long {
		budget := exec.NewBudget(b)
		budget.Charge(0, 1<<10)
	}
	results := a.tape.Append(b.Executed)
	a.metas = append(a.metas, exec.Meta(b.Point, b.Before, results, nil))
	if b.Point.Seq == a.crash {
		panic(errInjected)
	}
	return results
}

// A durable application gets each block once, wherever the first start ends. The state of another history is refused
// (spec K7).
func TestDurableApplicationContinuesTheBackup(t *testing.T) {
	for crash := message.Seq(1); crash <= 8; crash++ {
		r, app := newRestored(t), &ledger{crash: crash}
		_, err := r.start(t, app, app.execute)
		require.ErrorIs(t, err, life.ErrApplication)

		foreign := &ledger{metas: slices.Clone(app.metas)}
		_, err = newRestored(t).start(t, foreign, foreign.execute)
		require.ErrorIs(t, err, exec.ErrDiscardState)

		for range 2 {
			from, err := r.start(t, app, app.execute)
			require.NoError(t, err)
			require.EqualValues(t, 8, from.Core.Executed.Seq)
			require.Len(t, app.metas, 8)
			require.Equal(t, "ab", string(app.tape.Data))
		}
	}
}

// After an interrupted restore, the session table has the results on which a budget depends (spec K7).
func TestLongResultAfterAnInterruptedRestore(t *testing.T) {
	r, app := newRestored(t), &ledger{crash: 2, long: 4}
	_, err := r.start(t, app, app.execute)
	require.ErrorIs(t, err, life.ErrApplication)

	_, err = r.start(t, app, app.execute)

	require.NoError(t, err)
	require.Equal(t, "ab", string(app.tape.Data))
}

// The old cluster's database is refused if it has blocks that the backup lacks, or if the restore deploys a fix, which
// would not apply to the blocks in it (spec K7).
func TestDatabaseOfTheOldCluster(t *testing.T) {
	database := func(r *restored, lost int) *ledger {
		app, other := &ledger{crash: 4}, *r
		other.log = memory.New()
		require.NoError(t, r.install(other.log))
		_, err := other.start(t, app, app.execute)
		require.ErrorIs(t, err, life.ErrApplication)
		for range lost {
			app.metas = append(app.metas, exec.Meta(message.Point{Seq: message.Seq(len(app.metas) + 1), Chain: message.Digest{1}}, message.Digest{}, nil, nil))
		}
		return app
	}
	for lost, want := range map[int]error{0: nil, 1: exec.ErrDiscardState, 4: exec.ErrDiscardState, 5: exec.ErrAhead} {
		r := newRestored(t)
		app := database(r, lost)
		for range 2 {
			_, err := r.start(t, app, app.execute)
			require.ErrorIs(t, err, want, "%d blocks are lost", lost)
		}
	}
	r := newRestored(t)
	app := database(r, 0)
	r.again = 1
	for range 2 {
		_, err := r.start(t, app, app.execute)
		require.ErrorIs(t, err, exec.ErrDiscardState)
	}
	app = &ledger{crash: 2}
	_, err := r.start(t, app, app.execute)
	require.ErrorIs(t, err, life.ErrApplication)
	_, err = r.start(t, app, app.execute)
	require.NoError(t, err, "the state is of the new generation")
}

// Without an intact backup, only a later member whose application has snapshots starts, at block 0 (spec K8).
func TestStartWithoutTheBackup(t *testing.T) {
	for name, lose := range map[string]func(*restored) error{
		"missing": func(r *restored) error { return r.log.RemoveFile(recovery.OriginFile) },
		"another": func(r *restored) error { r.log = newRestored(t).log; return nil },
		"damaged": func(r *restored) error {
			f, err := r.log.OpenWritable(recovery.OriginFile)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("damage"), 100)
			return errors.Join(err, f.Sync(), f.Close())
		},
	} {
		r, app := newRestored(t), new(parttest.Tape)
		require.NoError(t, lose(r))
		_, err := r.startTape(t, app)
		require.ErrorContains(t, err, "each founder needs it", name)

		r.key = message.PublicKey{9}
		_, err = r.start(t, new(ledger), nil)
		require.ErrorContains(t, err, "the application has no snapshots", name)
		require.ErrorContains(t, err, "twothirds backup restore", name)
		from, err := r.startTape(t, app)
		require.NoError(t, err, name)
		require.Zero(t, from.Core.State.Low.Seq, name)
		require.Empty(t, app.Data, name)
	}
}

// reinstall gives the founder a new log with the backup.
func (r *restored) reinstall(t *testing.T) {
	r.log = memory.New()
	require.NoError(t, r.install(r.log))
}

// Each call of the storage or the application fails in turn, the start reports that, and the next one succeeds (spec K7).
func TestEachCallOfAnInheritanceFails(t *testing.T) {
	r := past{snapshot: true}.restored(t)
	r.site, r.again = newSite(t), 1
	for n := 1; ; n++ {
		r.site.fail = nil
		r.reinstall(t)
		calls, stack, app := 0, "", r.site.durable(0)
		r.site.fail = func(string) error {
			calls++
			if calls != n {
				return nil
			}
			stack = string(debug.Stack())
			return errInjected
		}

		_, err := r.start(t, app, app.execute)

		if calls < n {
			require.NoError(t, err)
			return
		}
		if !dispensable.MatchString(stack) {
			require.ErrorContains(t, err, errInjected.Error(), stack)
			require.NotContains(t, err.Error(), "internal error", stack)
			require.NotContains(t, err.Error(), "needs it for its first start", stack)
		}
		r.site.fail = nil
		_, err = r.start(t, app, app.execute)
		require.NoError(t, err, stack)
	}
}

// A backup is executed only by a program that can, and with the initial data of the old cluster (spec K7, X10).
func TestBackupThatDoesNotFit(t *testing.T) {
	r := past{snapshot: true}.restored(t)
	_, err := r.start(t, new(ledger), nil)
	require.ErrorContains(t, err, "does not implement Snapshotter")

	app := new(parttest.Tape)
	r.site.versions = func() (uint32, uint32) { return 1, 1 }
	_, err = r.startTape(t, app)
	require.ErrorContains(t, err, "version 0")
	require.Empty(t, app.Data)

	r.site.versions, r.genesis.InitialData = nil, "other"
	_, err = r.startTape(t, app)
	require.ErrorContains(t, err, "other initial data")
}

// A block of the backup with the wrong number of results ends the start, at a checkpoint too.
func TestBackupWithMissingResults(t *testing.T) {
	app := new(ledger)

	_, err := newRestored(t).start(t, app, func(b exec.Batch) [][]byte {
		results := app.execute(b)
		if b.Point.Seq != 4 {
			return results
		}
		app.metas[3] = exec.Meta(b.Point, b.Before, nil, nil)
		return nil
	})

	require.ErrorIs(t, err, session.ErrResults)
	require.Len(t, app.metas, 4)
}

// A durable application that is beyond the backup's snapshot does not go back to it (spec K7).
func TestSnapshotOfTheBackupIsRestoredOnce(t *testing.T) {
	r, d := past{snapshot: true}.restored(t), newSite(t)
	app := d.durable(0)
	_, err := r.start(t, app, app.execute)
	require.NoError(t, err)
	r.reinstall(t)
	d.failing("Restore")

	_, err = r.start(t, app, app.execute)

	require.NoError(t, err)
}

// A failed start lets the operator go back to the earlier generation, unless it has left a durable state of the new one
// on a new log (spec C6).
func TestFailedInheritanceKeepsTheGeneration(t *testing.T) {
	for name, prepare := range map[string]func(*restored, *site) application{
		"volatile":  func(_ *restored, d *site) application { return d.volatile() },
		"a rebuild": func(_ *restored, d *site) application { return newRebuildable(d.durable(2)) },
		"a used log": func(r *restored, d *site) application {
			_, err := r.startTape(t, new(parttest.Tape))
			require.NoError(t, err)
			require.NoError(t, r.store.SaveOwner())
			state := &core.HardState{Low: r.store.Root()}
			_, err = r.store.Write([]core.Output{{Persist: []core.Record{{Kind: core.RecordState, State: state}}}}, nil, true)
			require.NoError(t, err)
			return d.durable(0)
		},
	} {
		r, d := newRestored(t), newSite(t)
		app := prepare(r, d)
		r.again = 1
		d.failing("Digest")

		_, err := r.start(t, app, app.execute)

		require.ErrorContains(t, err, errInjected.Error(), name)
		require.Zero(t, r.store.Again(), name)
	}
}

// The state must equal each one that the backup certifies for its block, whether or not the session table does (spec
// K7).
func TestEveryCertifiedStateIsCompared(t *testing.T) {
	d := newSite(t)
	x := d.executor(d.volatile())
	right := message.CheckpointBody{Chain: x.Point().Chain, State: d.volatile().Digest(), Clients: x.Table().Digest()}
	wrong := right
	wrong.State[0]++
	check := func(certified ...message.CheckpointBody) error {
		return (&heir{startup: &startup{Executor: x}, certified: certified}).check()
	}
	later := message.CheckpointBody{Seq: 4}

	require.NoError(t, check(right, right, later))
	require.ErrorIs(t, check(wrong, right), life.ErrApplication)
	require.ErrorIs(t, check(right, wrong), life.ErrApplication)

	x.Again = 1
	d.failing("Digest")
	require.ErrorContains(t, check(right), errInjected.Error())
	require.NoError(t, check(later), "other blocks need no digest")
	ahead := &heir{startup: &startup{Executor: x}, certified: []message.CheckpointBody{right}, applied: 1}
	require.NoError(t, ahead.check(), "the application's digest is that of a later block")
}
