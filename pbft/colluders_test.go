package pbft_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/transport"
)

// forgery is a snapshot of one chunk that members 0 and 1 sign and serve.
type forgery struct {
	snapshot.Manifest

	stream     []byte
	checkpoint *message.CheckpointCert
}

// leaveBehind stops replica 3, lets the others compact their logs, and stops them too. It returns their newest snapshot.
func (c *compacting) leaveBehind() *forgery {
	c.compactWithoutLast()
	files := recovery.Files{Files: c.logs[0].(storage.Files)}
	certs, err := files.Certs()
	require.NoError(c.t, err)
	newest := slices.MaxFunc(certs, func(a, b *message.SnapshotCert) int { return int(a.Seq) - int(b.Seq) })
	file, err := snapshot.Open(files, newest.Seq)
	require.NoError(c.t, err)
	defer file.Close()
	f := &forgery{Manifest: file.Manifest, checkpoint: files.ReadCheckpoint(recovery.CheckpointName(newest.Seq), &file.Manifest)}
	require.NotNil(c.t, f.checkpoint, "a replica stores the certificate with its snapshot")
	f.stream, err = io.ReadAll(file.Reader())
	require.NoError(c.t, err)
	for _, r := range c.reps[:3] {
		require.NoError(c.t, r.Close())
	}
	return f
}

// collude has members 0 and 1 serve a snapshot.
func (c *compacting) collude(f *forgery) {
	cluster, _, err := c.genesis.Cluster()
	require.NoError(c.t, err)
	f.Chunks = []message.Digest{sha256.Sum256(f.stream)}
	seq := f.Point.Seq
	cert := message.SnapshotCert{Seq: seq, Root: f.Root()}
	for id, key := range c.keys[:2] {
		sig, err := key.Sign((&message.Snapshot{Seq: seq, Root: cert.Root}).AppendSigned(nil, cluster))
		require.NoError(c.t, err)
		cert.Votes = append(cert.Votes, message.CertVote{Signer: message.ReplicaID(id), Seq: seq, Sig: sig})
	}
	for _, key := range c.keys[:2] {
		c.answerAs(key.Public(), func(question message.Message) (answers []message.Message) {
			switch q := question.(type) {
			case *message.Hello:
				return []message.Message{q}
			case *message.Status:
				return []message.Message{&message.Status{Decided: seq, Stable: seq}, &message.Holds{First: seq + 1, Snapshots: []message.SnapshotCert{cert}}}
			case *message.Fetch:
				if f.checkpoint != nil && q.Want.Seq == seq {
					return []message.Message{f.checkpoint}
				}
			case *message.FetchState:
				if q.Root == cert.Root {
					return []message.Message{&message.State{Seq: seq, Root: q.Root, Part: q.Part, Data: [][]byte{f.Append(nil), f.stream}[q.Part]}}
				}
			}
			return nil
		})
	}
}

// answerAs puts a script in the place of a member.
func (c *compacting) answerAs(key transport.Peer, answer func(message.Message) []message.Message) {
	var link transport.Endpoint
	joined := make(chan struct{})
	defer close(joined)
	link, err := c.net.Join(key, transport.Config{Members: c.members, Handler: func(from transport.Peer, frame []byte) {
		<-joined
		question, _ := wire.Decode(frame)
		for _, m := range answer(question) {
			b, _ := wire.Append(nil, m)
			link.Send(from, transport.Frame{Data: b})
		}
	}})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = link.Close() })
}

// certifiedRoots returns the roots of a replica's certified snapshots.
func (c *compacting) certifiedRoots(replica int) (roots []message.Digest) {
	certs, err := recovery.Files{Files: c.logs[replica].(storage.Files)}.Certs()
	require.NoError(c.t, err)
	for _, cert := range certs {
		roots = append(roots, cert.Root)
	}
	return roots
}

// Two members of four cannot give a replica a state or sessions that they have invented, and do not keep it from
// downloading a true snapshot (spec C7).
func TestColludersInventNoState(t *testing.T) {
	longtest.Slow(t)
	for name, test := range map[string]struct {
		forge   func(*forgery)
		problem string
	}{
		"another state": {func(f *forgery) {
			f.stream[len(f.stream)-1]++
			f.State[len(f.State)-1]++
		}, "no member shows a checkpoint certificate"},
		"another digest of sessions":  {func(f *forgery) { f.Clients[0]++ }, "no member shows a checkpoint certificate"},
		"another block":               {func(f *forgery) { f.Point.Chain[0]++ }, "no member shows a checkpoint certificate"},
		"a block of the future":       {func(f *forgery) { f.Point.Seq += 1 << 20 }, "no member shows a checkpoint certificate"},
		"another state in the chunk":  {func(f *forgery) { f.stream[len(f.stream)-1]++ }, "does not have the certified state"},
		"other sessions in the chunk": {func(f *forgery) { f.stream[len(f.stream)/2-20]++ }, "does not have the certified state"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &compacting{newApp: newFaithful, scratch: true, every: 16}
			c.run(t, func(t *testing.T) {
				f := c.leaveBehind()
				test.forge(f)
				c.collude(f)
				c.start(3, false)
				later(10 * time.Minute)
				require.NoError(t, c.reps[3].Err())
				require.Empty(t, c.files(3, "snapshot-"))
				require.Regexp(t, `untrusted_snapshot the members \[0 1\] .*`+test.problem, fmt.Sprint(c.reps[3].Status().Problems))

				c.start(2, false)
				later(time.Minute)
				require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)
				c.start(3, false)
				require.Contains(t, c.certifiedRoots(2), c.certifiedRoots(3)[0])
			})
		})
	}
}

// A snapshot without a checkpoint certificate is downloaded only with the operator's consent (spec C7).
func TestConsentToASnapshot(t *testing.T) {
	c := &compacting{newApp: newFaithful, scratch: true, every: 16}
	c.run(t, func(t *testing.T) {
		f := c.leaveBehind()
		f.checkpoint = nil
		c.collude(f)
		trust := message.Digest{1}
		c.tune = func(cfg *pbft.Config) {
			c.configure(cfg)
			cfg.TrustSnapshot = trust
		}
		c.start(3, false)
		later(time.Minute)
		require.Contains(t, fmt.Sprint(c.reps[3].Status().Problems), f.Root().Hex())

		trust = f.Root()
		c.restart(3)
		later(10 * time.Second)
		require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)
	})
}

// An application that cannot test snapshots gets a false chunk in Restore. The replica serves nothing from it, and warns
// against accepting it (spec C7).
func TestFalseChunkOfAnUntestedApplication(t *testing.T) {
	c := &compacting{newApp: newFaithful, every: 16}
	c.run(t, func(t *testing.T) {
		f := c.leaveBehind()
		f.stream[len(f.stream)-1]++
		c.collude(f)
		c.start(3, false)
		later(time.Minute)
		require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)

		require.ErrorContains(t, c.tryStart(3), "can forge a download")
	})
}

// failing is an application whose Restore fails for some time.
type failing struct {
	snapshotting

	until time.Time
	err   error
}

func (f *failing) Restore(r io.Reader) error {
	if time.Now().Before(f.until) {
		return f.err
	}
	return f.snapshotting.Restore(r)
}

// A state transfer succeeds although the scratch instance has no disk space, or fails for a while (spec C7).
func TestFailingScratchStallsNoTransfer(t *testing.T) {
	for err, lasts := range map[error]time.Duration{syscall.ENOSPC: time.Hour, io.ErrNoProgress: time.Minute} {
		c := &compacting{newApp: newFaithful, scratch: true, every: 16}
		c.run(t, func(t *testing.T) {
			c.collude(c.leaveBehind())
			until := time.Now().Add(lasts)
			c.tune = func(cfg *pbft.Config) {
				c.configure(cfg)
				cfg.Scratch = func() (pbft.Application, error) { return &failing{until: until, err: err}, nil }
			}
			c.start(3, false)

			later(4 * time.Minute)

			require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched, err)
		})
	}
}

// restoreCounter counts the calls of Restore in all of its instances.
type restoreCounter struct {
	snapshotting

	calls *atomic.Int64
}

func (a *restoreCounter) Restore(r io.Reader) error {
	a.calls.Add(1)
	return a.snapshotting.Restore(r)
}

// The protection against colluders costs no second restore if all peers offer the snapshot (spec C7).
func TestDownloadIsRestoredOnce(t *testing.T) {
	longtest.Slow(t)
	c := &compacting{newApp: newFaithful, scratch: true, every: 16}
	c.run(t, func(t *testing.T) {
		c.compactWithoutLast()
		var calls atomic.Int64
		c.newApp = func() pbft.Application { return &restoreCounter{calls: &calls} }

		c.start(3, false)
		later(time.Minute)
		require.ErrorIs(t, c.reps[3].Err(), pbft.ErrStateFetched)
		c.cut(3) // further blocks would lead to a snapshot of its own, which it tests
		c.start(3, false)
		later(time.Minute)

		require.EqualValues(t, 1, calls.Load())
	})
}
