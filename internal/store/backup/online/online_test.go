package online_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/backup/online"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

const top = 40 // the newest decided block

// fault changes a replica's answer, and returns false to withhold it.
type fault func(query message.Message, m *message.Backup) bool

// replicas is a client's endpoint whose peers are scripted. They have compacted their logs up to a snapshot.
type replicas struct {
	*backuptest.Chain

	// retired is the chain of the founders if their epoch has ended at block 20. With stale, only they have certified
	// the snapshots.
	retired       *backuptest.Chain
	stale, strict bool
	lagging       transport.Peer // does not claim to have executed anything

	faults  map[message.ReplicaID]fault
	handler transport.Handler
	base    atomic.Uint64
	compact bool // they compact again at the first request for blocks

	outage time.Duration // for which all links are down from the first request for a chunk
	back   time.Time

	warn func(string, ...any)
}

func (*replicas) Links() []transport.Link { return nil }
func (*replicas) Close() error            { return nil }

func (r *replicas) Send(to transport.Peer, f transport.Frame) bool {
	question := backuptest.Must(wire.Decode(f.Data))
	if question.Kind() == message.KindFetchEpoch && to != r.lagging {
		go r.handler(to, encode(&message.EpochStatus{Epoch: r.Epochs.Epoch(), Answer: true, Executed: top}))
	}
	if q, ok := question.(*message.FetchBackup); ok {
		query := backuptest.Must(wire.Decode(q.Query))
		if part, ok := query.(*message.FetchState); ok && part.Part > 0 && r.back.IsZero() {
			r.back = time.Now().Add(r.outage)
		}
		if time.Now().Before(r.back) {
			return false
		}
		go func() {
			m := &message.Backup{ID: q.ID, Epoch: r.Epochs.Epoch(), ReadPoint: top}
			if m.Data, _ = wire.Append(nil, r.answer(query)); m.Data == nil {
				m.Code = message.BackupMissing
			}
			members := r.Epochs.Members()
			if f := r.faults[message.ReplicaID(members.IndexOfKey(to))]; f == nil || f(query, m) {
				r.handler(to, backuptest.Must(wire.Append(nil, m)))
			}
		}()
	}
	return true
}

func (r *replicas) answer(query message.Message) message.Message {
	if q, ok := query.(*message.Fetch); ok && q.Bodies && r.compact {
		r.base.Store(32)
	}
	signers := r.Chain
	if r.stale {
		signers = r.retired
	}
	cert, manifest := signers.Snapshot(message.Seq(r.base.Load()), []byte("state"), 0)
	switch q := query.(type) {
	case *message.Hello:
		return &message.Holds{First: cert.Seq + 1, Snapshots: []message.SnapshotCert{*cert}}
	case *message.FetchState:
		if q.Root == cert.Root {
			return &message.State{Data: [][]byte{manifest.Append(nil), []byte("state")}[q.Part]}
		}
	case *message.Fetch:
		if seq := q.Want.Seq; seq > 0 && seq <= top {
			return r.At(seq).Stable(seq)
		}
		if next := q.From.Seq + 1; next > cert.Seq && next <= top {
			return &message.Blocks{Blocks: r.Blocks[next : next+1], Commit: r.At(next).Commit(next)}
		}
	}
	return nil
}

type output struct{ bytes.Buffer }

func (o *output) Reset() error {
	o.Buffer.Reset()
	return nil
}

func (r *replicas) save(t *testing.T) (s backup.Summary, err error) {
	t.Helper()
	r.Chain = backuptest.New(top, 1)
	if r.retired != nil {
		r.Chain = r.retired.Replace(20)
	}
	r.base.Store(8)
	synctest.Test(t, func(t *testing.T) {
		var file output
		_, err = online.Save(t.Context(), &file, online.Config{
			Genesis: &r.Genesis, Epochs: r.Epochs, Strict: r.strict, Warn: r.warn,
			Timeout: 10 * time.Second, After: time.After, Progress: func(string, ...any) {},
			Connect: func(h transport.Handler) (transport.Endpoint, error) { r.handler = h; return r, nil },
		})
		if err == nil {
			s, err = backup.Verify(&file, r.Cluster)
		}
	})
	return s, err
}

func silent(message.Message, *message.Backup) bool { return false }

func denies(_ message.Message, m *message.Backup) bool {
	m.Code = message.BackupDenied
	return true
}

func TestWarnsOfAMemberThatRefusesTheKey(t *testing.T) {
	polls := new(atomic.Int32)
	late := func(q message.Message, m *message.Backup) bool { return polls.Add(1) > 3 && denies(q, m) }
	for _, c := range []struct {
		fault fault
		want  []any
	}{{nil, nil}, {silent, nil}, {denies, []any{message.ReplicaID(3)}}, {late, []any{message.ReplicaID(3)}}} {
		var named []any
		r := &replicas{faults: map[message.ReplicaID]fault{3: c.fault}, warn: func(_ string, args ...any) { named = append(named, args...) }}

		_, err := r.save(t)

		require.NoError(t, err)
		require.Equal(t, c.want, named)
	}
}

// One faulty replica can neither shorten nor stall a backup, even while the others compact their logs (spec K3).
func TestOneFaultyReplica(t *testing.T) {
	longtest.Slow(t)
	reports := func(point message.Seq) fault {
		return func(_ message.Message, m *message.Backup) bool { m.ReadPoint = point; return true }
	}
	serves := func(change func(*message.Backup)) fault {
		return func(q message.Message, m *message.Backup) bool {
			if q.Kind() != message.KindHello && m.Data != nil {
				change(m)
			}
			return true
		}
	}
	for name, f := range map[string]fault{
		"silent": silent, "denies": denies, "low read point": reports(0), "high read point": reports(1 << 60),
		"withholds": func(q message.Message, _ *message.Backup) bool { return q.Kind() == message.KindHello },
		"forges":    serves(func(m *message.Backup) { m.Data[len(m.Data)-1]++ }),
		"endless":   serves(func(m *message.Backup) { m.More, m.Data = true, make([]byte, 1<<20) }),
		"busy":      serves(func(m *message.Backup) { m.Code = message.BackupBusy }),
	} {
		for _, compact := range []bool{false, true} {
			// Replica 1 is correct and lags, so its read point is low too.
			s, err := (&replicas{faults: map[message.ReplicaID]fault{0: f, 1: reports(9)}, compact: compact}).save(t)
			require.NoError(t, err, name)
			require.Equal(t, message.Seq(top), s.Decided, name)
			require.Equal(t, compact, s.Snapshot.Point.Seq == 32, name)
		}
	}
}

func TestNoQuorum(t *testing.T) {
	_, err := (&replicas{faults: map[message.ReplicaID]fault{0: denies, 1: denies}}).save(t)
	require.ErrorIs(t, err, online.ErrDenied)
	abstains := func(_ message.Message, m *message.Backup) bool { m.Abstains = true; return true }
	_, err = (&replicas{faults: map[message.ReplicaID]fault{0: silent, 1: abstains}}).save(t)
	require.ErrorContains(t, err, "no quorum has answered")
}

// An outage that is shorter than the timeout only delays a download, and a longer one is not blamed on compaction.
func TestOutage(t *testing.T) {
	s, err := (&replicas{outage: 8 * time.Second}).save(t)
	require.NoError(t, err)
	require.Equal(t, message.Seq(top), s.Decided)
	_, err = (&replicas{outage: time.Minute}).save(t)
	require.ErrorContains(t, err, "no progress for 10s")
}

func encode(m message.Message) []byte { return backuptest.Must(wire.Append(nil, m)) }

// offers returns a replica that offers a snapshot of some signers and serves it, unless its stream is nil.
func offers(signers *backuptest.Chain, seq message.Seq, stream []byte) fault {
	_, manifest := signers.Snapshot(seq, stream, 0)
	return offersManifest(signers, manifest, stream)
}

func offersManifest(signers *backuptest.Chain, manifest *snapshot.Manifest, stream []byte) fault {
	cert := signers.Certify(manifest)
	return func(query message.Message, m *message.Backup) bool {
		if q, ok := query.(*message.FetchState); ok && q.Root == cert.Root {
			m.Code, m.Data = message.BackupOK, encode(&message.State{Data: [][]byte{manifest.Append(nil), stream}[q.Part]})
			return stream != nil
		}
		if query.Kind() == message.KindHello {
			m.Data = encode(&message.Holds{First: 1, Snapshots: []message.SnapshotCert{*cert}})
		}
		return true
	}
}

// A faulty replica has any number of certificates that are newer than the only correct source's, and withholds their
// snapshots. It cannot use up the attempts or the timeout (spec K3).
func TestFailuresCountAgainstSources(t *testing.T) {
	longtest.Slow(t)
	c := backuptest.New(top, 1)
	var asked atomic.Uint64
	faulty := func(query message.Message, m *message.Backup) bool {
		if query.Kind() != message.KindHello {
			asked.Add(1)
			return false
		}
		return offers(c, 36, fmt.Append(nil, time.Now()))(query, m)
	}
	offersNothing := func(query message.Message, m *message.Backup) bool {
		if query.Kind() == message.KindHello {
			m.Data = encode(&message.Holds{First: top})
		}
		return true
	}
	s, err := (&replicas{faults: map[message.ReplicaID]fault{0: faulty, 1: offersNothing, 2: offersNothing}}).save(t)
	require.NoError(t, err)
	require.Equal(t, c.Points[8], s.Snapshot.Point)
	require.LessOrEqual(t, asked.Load(), uint64(2))

	// It cannot keep a backup going for ever either, if there is no other source.
	_, err = (&replicas{faults: map[message.ReplicaID]fault{0: faulty, 1: offersNothing, 2: offersNothing, 3: offersNothing}}).save(t)
	require.ErrorContains(t, err, "no other offer is left")
}

// A faulty replica has all keys of the founders. Its snapshots and blocks get into no backup, even if the correct
// replicas have only a snapshot that the founders certified (spec K10).
func TestRetiredKeysForgeNothing(t *testing.T) {
	longtest.Slow(t)
	founders := backuptest.New(top, 1)
	_, want := founders.Snapshot(8, []byte("state"), 0)
	forksAt := func(seq message.Seq) fault {
		fork := founders.Fork(seq)
		return func(query message.Message, m *message.Backup) bool {
			if q, ok := query.(*message.Fetch); ok && q.Bodies && q.From.Seq < 20 {
				m.Code, m.Data = message.BackupOK, encode(&message.Blocks{Blocks: fork.Blocks[q.From.Seq+1 : q.From.Seq+2], Commit: fork.Commit(q.From.Seq + 1)})
			}
			return true
		}
	}
	for name, f := range map[string]fault{"snapshot": offers(founders, 20, []byte("false")), "blocks": forksAt(9), "root": forksAt(20)} {
		for stale, trusted := range map[bool]message.Epoch{false: 1, true: 0} {
			r := &replicas{retired: founders, stale: stale, faults: map[message.ReplicaID]fault{0: f}}
			s, err := r.save(t)
			require.NoError(t, err, name)
			require.Equal(t, want, s.Snapshot, name)
			require.Equal(t, founders.Points[top], s.Last, name)
			require.Equal(t, backup.Authority{Trusted: trusted, Newest: 1}, backuptest.Must(s.Authority(r.Epochs)), name)
		}
	}
	// The forger does not get its turn when the correct replicas have no acceptable offer.
	_, err := (&replicas{retired: founders, stale: true, strict: true, faults: map[message.ReplicaID]fault{0: silent}}).save(t)
	require.ErrorContains(t, err, "that the voters of epoch 1 vouch for")
	// Replica 1 has downloaded the forgery, and has not noticed yet. The others have different snapshots.
	alone := map[message.ReplicaID]fault{}
	for id := range message.ReplicaID(4) {
		alone[id] = offers(founders, 20, []byte{byte(max(id, 1))})
	}
	_, err = (&replicas{retired: founders, faults: alone, lagging: founders.Replace(20).Epochs.Members().At(1).Key}).save(t)
	require.ErrorContains(t, err, "no other offer is left")
}

// Two members offer a newer snapshot of an invented state. It gets into no backup, even if there is no other (spec C7).
func TestColludersInventNoBackup(t *testing.T) {
	c := backuptest.New(top, 1)
	_, manifest := c.Snapshot(36, []byte("false"), 0)
	manifest.State[0]++
	colludes := offersManifest(c, manifest, []byte("false"))

	s, err := (&replicas{faults: map[message.ReplicaID]fault{0: colludes, 1: colludes}}).save(t)
	require.NoError(t, err)
	require.Equal(t, c.Points[8], s.Snapshot.Point)

	noGenesis := func(query message.Message, m *message.Backup) bool {
		colludes(query, m)
		if query.Kind() == message.KindHello {
			m.Data = encode(&message.Holds{First: top, Snapshots: []message.SnapshotCert{*c.Certify(manifest)}})
		}
		return true
	}
	_, err = (&replicas{faults: map[message.ReplicaID]fault{0: noGenesis, 1: noGenesis, 2: noGenesis, 3: noGenesis}}).save(t)
	require.ErrorContains(t, err, "--trust-snapshot "+manifest.Root().Hex())
}
