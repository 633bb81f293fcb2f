package pbft_test

import (
	"encoding/binary"
	"io"
	"maps"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// zeros answers each operation with as many zeros as the operation says.
func zeros(b *pbft.Block) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		out[i] = nothing[:binary.BigEndian.Uint32(op.Data)]
	}
	return out
}

var nothing = make([]byte, 1<<20)

func ask(size int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(size)) }

// shelf is a volatile application with snapshots of several megabytes.
type shelf struct{ counter }

func (s *shelf) Execute(b *pbft.Block) [][]byte { s.counter.Execute(b); return zeros(b) }

func (s *shelf) Snapshot(w io.Writer) error {
	_, err := w.Write(append(append(number(s.sum), s.digest[:]...), make([]byte, 3<<20)...))
	return err
}

func (s *shelf) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err == nil && len(b) != 8+32+3<<20 {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		s.sum, s.digest = binary.BigEndian.Uint64(b), pbft.Digest(b[8:])
	}
	return err
}

// vault is a durable one.
type vault struct{ *durable }

func (v vault) Execute(b *pbft.Block) [][]byte {
	v.counter.Execute(b)
	out := zeros(b)
	v.metas[b.Seq], v.seq = b.Meta(out), b.Seq
	v.disk.sum, v.disk.digest, v.disk.seq, v.disk.metas = v.sum, v.digest, v.seq, maps.Clone(v.metas)
	return out
}

// With all the replies that it may keep a session table is longer than an entry of the log may be. It is written all
// the same, and a restart begins there.
func TestSessionTableOfManyReplies(t *testing.T) {
	longtest.Slow(t)
	disk := &image{}
	for name, application := range map[string]func() pbft.Application{
		"durable": func() pbft.Application { return vault{open(disk, 1)} }, "volatile": func() pbft.Application { return &shelf{} },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *pbft.Config) { cfg.Application, cfg.SnapshotEvery = application(), 16 })
			c.startAll()
			client := newRemote(t, c)
			session := client.open(0)
			last := message.Request{Session: session, Op: ask(0)}
			for c.reps[0].Status().Executed < 15 {
				last.Number++
				last.Awaited = last.Number
				client.ask(0, last)
			}
			ops := make([]string, 256)
			for i := range ops {
				ops[i] = string(ask(1<<18 - 13)) // and 13 for its place in the reply, and the reply's in the table
			}
			q := bundle(session, last.Number+1, ops...)
			q.Awaited = q.Number
			client.send(0, q)
			c.await("checkpoint", func() bool { return c.reps[0].Status().Stable.Seq == 16 || c.reps[0].Err() != nil })
			require.NoError(t, c.reps[0].Err())
			c.restart(0)
			again := client.ask(0, q)
			require.Equal(t, message.ReplyOK, again.Code, "the reply is still there")
			require.Equal(t, message.Seq(16), again.Seq)
		})
	}
}

// The results of a block are made one by one: together they may be more than memory holds, since operations of a few
// bytes may ask for many. Here they are 120 MB.
func TestResultsOfABlockAreNotKept(t *testing.T) {
	longtest.Slow(t)
	defer debug.SetGCPercent(debug.SetGCPercent(10)) // so that most of what is in use at a time is seen
	c := newCluster(t, 1, func(cfg *pbft.Config) { cfg.Application, cfg.Sessions.ReplyBytes = &shelf{}, 1<<20 })
	c.startAll()
	client := newRemote(t, c)
	session := client.open(0)
	ops := make([]string, 30)
	for i := range ops {
		ops[i] = string(ask(200_000))
	}
	list := make([]message.Request, 20)
	for i := range list {
		list[i] = bundle(session, uint64(i+1), ops...)
	}
	live := func() uint64 {
		s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	go func() {
		for range client.replies {
			continue // nobody reads them
		}
	}()
	t.Cleanup(func() { _ = client.net.Close(); close(client.replies) })
	runtime.GC() // what earlier tests have left is not counted
	before, most := live(), uint64(0)
	client.send(0, list...)
	c.await("execution", func() bool {
		most = max(most, live())
		return c.reps[0].Status().Executed >= 2
	})
	require.Less(t, most-min(before, most), uint64(60<<20))
}
