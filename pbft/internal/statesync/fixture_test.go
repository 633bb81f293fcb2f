package statesync

import (
	"bytes"
	"crypto/sha256"
	"io"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/storage"
)

// errFlaky is an error of the disk that does not mean that a file is lost.
const errFlaky = syscall.EMFILE

// flakyDisk counts calls, and fails one of them with errFlaky.
type flakyDisk struct {
	storage.Files

	calls, failing int
}

// failCall makes the nth call from now on fail.
func (d *flakyDisk) failCall(n int) { d.calls, d.failing = 0, n }

func (d *flakyDisk) hasFailed() bool { return d.calls >= d.failing }

// attempt returns the result of call, unless this call is the one that fails.
func attempt[T any](d *flakyDisk, call func() (T, error)) (result T, err error) {
	d.calls++
	if d.calls == d.failing {
		return result, errFlaky
	}
	return call()
}

func (d *flakyDisk) CreateFile(name string) (storage.NewFile, error) {
	return attempt(d, func() (storage.NewFile, error) { return d.Files.CreateFile(name) })
}

func (d *flakyDisk) OpenFile(name string) (storage.File, error) {
	f, err := attempt(d, func() (storage.File, error) { return d.Files.OpenFile(name) })
	if err != nil {
		return nil, err
	}
	return flakyFile{f, d}, nil
}

func (d *flakyDisk) OpenWritable(name string) (storage.WritableFile, error) {
	f, err := attempt(d, func() (storage.WritableFile, error) { return d.Files.OpenWritable(name) })
	if err != nil {
		return nil, err
	}
	return flakyWritable{flakyFile{f, d}, f}, nil
}

type flakyFile struct {
	storage.File

	disk *flakyDisk
}

func (f flakyFile) ReadAt(b []byte, at int64) (int, error) {
	return attempt(f.disk, func() (int, error) { return f.File.ReadAt(b, at) })
}

type flakyWritable struct {
	flakyFile

	file storage.WritableFile
}

func (f flakyWritable) WriteAt(b []byte, at int64) (int, error) {
	return attempt(f.disk, func() (int, error) { return f.file.WriteAt(b, at) })
}

func (f flakyWritable) Sync() error { return f.file.Sync() }

// sample is a snapshot of a parttest.Tape, with its certificates.
type sample struct {
	transfer.State

	stream []byte
}

// newSample returns a valid snapshot of a block.
func newSample(t *testing.T, seq message.Seq, state string) *sample {
	app := &parttest.Tape{Data: []byte(state)}
	x := exec.New(parttest.NewNode(t).Config(app, nil))
	require.NoError(t, x.AskVersions())
	var stream bytes.Buffer
	_, err := x.Snapshot(&stream)
	require.NoError(t, err)
	s := &sample{stream: stream.Bytes()}
	s.Manifest = &snapshot.Manifest{Point: message.Point{Seq: seq}, State: app.Digest(), Clients: x.Table().Digest()}
	s.certify()
	return s
}

// certify makes the chunks in the manifest, and the certificates, fit whatever the sample has now.
func (s *sample) certify() {
	m := s.Manifest
	m.Size, m.Chunks = uint64(len(s.stream)), nil
	for chunk := range slices.Chunk(s.stream, snapshot.ChunkBytes) {
		m.Chunks = append(m.Chunks, sha256.Sum256(chunk))
	}
	s.Cert = message.SnapshotCert{Seq: m.Point.Seq, Root: m.Root()}
	s.Checkpoint = &message.CheckpointCert{Seq: m.Point.Seq, State: m.State, Clients: m.Clients}
}

// write stores the snapshot and its certificate.
func (s *sample) write(t *testing.T, files storage.Files) transfer.Own {
	w := snapshot.NewWriter(files, *s.Manifest)
	_, err := w.Write(s.stream)
	require.NoError(t, err)
	_, err = w.Commit()
	require.NoError(t, err)
	require.NoError(t, recovery.Files{Files: files}.WriteCert(&s.Cert))
	return transfer.Own{Seq: s.Cert.Seq, Root: s.Cert.Root, Cert: &s.Cert}
}

// restoring is the Test of an application that works.
var restoring = InScratch(func() (Application, error) { return new(parttest.Tape), nil })

// withoutScratch is the Test of a replica that cannot create a scratch instance.
var withoutScratch = InScratch(func() (Application, error) { return nil, io.ErrClosedPipe })

// failingWith returns a Test that fails.
func failingWith(err error) Test {
	return func(io.Reader) (message.Digest, error) { return message.Digest{}, err }
}

// replica is the service of member 0 of four, without its goroutines. It is also that service's clock and host.
type replica struct {
	*Service
	Host

	now     clock.Instant
	disk    *flakyDisk
	log     strings.Builder
	offered *sample        // by its peers
	answer  *message.State // the last one that it has sent
}

// newReplica returns a replica that has started with some snapshots, which it has not tested. Epoch 0 ends at block 100.
func newReplica(t *testing.T, epoch message.Epoch, test Test, here ...*sample) *replica {
	n := parttest.NewNode(t)
	r := &replica{now: clock.At(1), disk: &flakyDisk{Files: n.Log}}
	n.Life.Clock, n.Life.Log = r, slog.New(slog.NewTextHandler(&r.log, nil))
	start := Start{Sessions: session.Config{Replies: true}, Founders: n.Door.Members()}
	for _, s := range here {
		start.Kept = append(start.Kept, s.write(t, n.Log))
	}
	start.Untested = start.Kept
	cfg := transfer.KeeperConfig{Members: fourMembers(t, epoch), Interval: parttest.Interval, Root: 100 * message.Seq(epoch)}
	var err error
	r.Service, err = New(NewFiles(n.Life, recovery.Files{Files: r.disk}, test), n.Store, transfer.Config{KeeperConfig: cfg, Confirm: true}, start)
	require.NoError(t, err)
	r.host = r
	return r
}

func (r *replica) Now() clock.Instant { return r.now }

func (r *replica) Fill(message.Seq) {}

// SendTo has the peers answer at once.
func (r *replica) SendTo(to message.ReplicaID, m message.Message) {
	switch m := m.(type) {
	case *message.State:
		r.answer = m
	case *message.Fetch:
		r.OnMessage(to, &message.Blocks{Stable: r.offered.Checkpoint})
	case *message.FetchState:
		parts := [][]byte{r.offered.Manifest.Append(nil), r.offered.stream}
		r.OnMessage(to, &message.State{Seq: m.Seq, Root: m.Root, Part: m.Part, Data: parts[m.Part]})
	}
}

// offer has members 1 and 2 offer a snapshot of one chunk, and no blocks below it.
func (r *replica) offer(s *sample) {
	r.offered = s
	for _, id := range []message.ReplicaID{1, 2} {
		r.machine.Linked(id)
		r.OnMessage(id, &message.Status{Stable: s.Cert.Seq})
		r.OnMessage(id, &message.Holds{First: s.Cert.Seq + 1, Snapshots: []message.SnapshotCert{s.Cert}})
	}
}

// runFor lets the service work for some time, or until it stops the replica.
func (r *replica) runFor(d time.Duration) error {
	for end := r.now.Add(d); r.now.Before(end); r.now = r.now.Add(time.Second) {
		if _, err := r.turn(); err != nil {
			return err
		}
	}
	return nil
}

// relied returns the blocks of the snapshots that the replica relies on.
func (r *replica) relied() (list []message.Seq) {
	for _, s := range r.snapshots() {
		list = append(list, s.Seq)
	}
	return list
}

// conditions returns what the next start would find on the disk.
func (r *replica) conditions(t *testing.T) map[message.Seq]recovery.Condition {
	found, err := r.files.Dir.Survey(func(message.Seq) *message.CheckpointCert { return nil }, 0)
	require.NoError(t, err)
	conditions := map[message.Seq]recovery.Condition{}
	for _, f := range found {
		conditions[f.Seq] = f.Condition
	}
	return conditions
}
