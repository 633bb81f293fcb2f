package apply

import (
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/protocol/preference"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// clients stands for the clients and for the replica's own session.
type clients struct {
	replies []message.Reply
	answers int
	quiet   bool
}

func (c *clients) Add(_ *message.Request, r message.Reply, _ int)  { c.replies = append(c.replies, r) }
func (c *clients) Answer(message.PublicKey, message.Message, bool) { c.answers++ }
func (c *clients) Wanted(*message.Request) bool                    { return !c.quiet }
func (*clients) Connected(key message.PublicKey) bool              { return key != message.PublicKey{'z'} }
func (*clients) Flush()                                            {}
func (*clients) SetOffer(uint64)                                   {}
func (*clients) Reopen(bool)                                       {}

func start(t *testing.T, app interface{ Digest() message.Digest }, execute func(exec.Batch) [][]byte) (*Executor, *clients) {
	n, out := parttest.NewNode(t), new(clients)
	x := New(n.Life, Config{Config: n.Config(app, execute), Store: n.Store, Starting: t.Context()})
	require.NoError(t, x.AskVersions())
	x.Start(out, out, nil)
	return x, out
}

func decide(x *Executor, seq message.Seq, requests ...message.Request) {
	x.Enqueue(&core.Output{Execute: []core.Decided{{Point: message.Point{Seq: seq}, Block: message.Block{Payload: &message.Payload{Requests: requests}}}}})
	synctest.Wait()
}

var (
	opening   = message.Request{Type: message.RequestOpen, Client: message.PublicKey{7}, Number: 1}
	operation = message.Request{Client: message.PublicKey{7}, Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Op: []byte("a")}
)

// A request that is ordered twice is executed once and answered twice. Only a checkpoint has a digest (spec X1, C1).
func TestExecutesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := new(parttest.Tape)
		x, out := start(t, app, func(b exec.Batch) [][]byte { return app.Append(b.Executed) })
		decide(x, 1, opening)
		decide(x, 2, operation)
		decide(x, 3, operation)
		decide(x, 4)
		require.Equal(t, "a", string(app.Data))
		require.Len(t, out.replies, 3)
		require.Equal(t, out.replies[1].Result, out.replies[2].Result)
		for seq := range message.Seq(4) {
			e := (<-x.Finished())[0]
			require.Equal(t, seq+1, e.Seq)
			require.Equal(t, e.Seq == 4, e.State == app.Digest())
		}
		require.Equal(t, State{4, app.Digest()}, x.Status().State)
	})
}

// Quiet clients get the replies to openings, to duplicates and to a block of few clients, and long results. A reply
// that was left out is sent on request, and its result can be signed (spec H2).
func TestQuietClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, out := start(t, new(parttest.Tape), echo)
		out.quiet = true
		var openings, operations []message.Request
		for i := range uint32(preference.FewClients + 2) {
			open, op := opening, operation
			open.Client[1], op.Client[1], op.Session.Pos = byte(i), byte(i), i
			openings, operations = append(openings, open), append(operations, op)
		}
		replies := func() (list []message.Reply) {
			synctest.Wait()
			list, out.replies = out.replies, nil
			return list
		}
		decide(x, 1, openings...)
		require.Len(t, replies(), len(openings))
		decide(x, 2, operations[0])
		require.Len(t, replies(), 1)
		operations[1].Op = make([]byte, 5000)
		decide(x, 3, operations...)
		require.Len(t, replies(), 2, "the duplicate and the long result")

		left := operations[2]
		x.Enqueue(&core.Output{Answer: []message.Request{left}})
		require.Equal(t, left.Op, replies()[0].Result)
		q := &message.Certify{Request: left.Digest(x.Cluster), Session: left.Session, Number: left.Number}
		answers, _ := certify(x, Claim{*q, left.Client})
		require.Equal(t, q.Request, answers[0].(*message.Result).Request)
	})
}

// An application that panics, or returns the wrong number of results, stops the replica, and its client is told
// nothing.
func TestFailingApplication(t *testing.T) {
	for _, fail := range []func() [][]byte{func() [][]byte { panic("boom") }, func() [][]byte { return nil }} {
		synctest.Test(t, func(t *testing.T) {
			x, out := start(t, new(parttest.Tape), func(b exec.Batch) [][]byte {
				if b.Point.Seq == 1 {
					return nil
				}
				return fail()
			})
			decide(x, 1, opening)
			decide(x, 2, operation)
			require.ErrorIs(t, x.Err(), life.ErrApplication)
			require.Len(t, out.replies, 1)
			require.NoError(t, x.Wait(t.Context()))
		})
	}
}

// digester counts the calls of Digest, and panics in them if it is broken.
type digester struct {
	calls  int
	broken bool
}

func (d *digester) Digest() message.Digest {
	d.calls++
	if d.broken {
		panic("boom")
	}
	return message.Digest{1}
}

// Callers of State that wait for the same block share one call of Digest, which may take long. If that call panics, the
// application is not called again, and its state is not fit for a last snapshot.
func TestStateIsComputedOnce(t *testing.T) {
	for _, broken := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			app, proceed := &digester{broken: broken}, make(chan struct{})
			x, _ := start(t, app, func(exec.Batch) [][]byte { <-proceed; return nil })
			decide(x, 1, opening)
			errs := make(chan error, 10)
			for range cap(errs) {
				go func() {
					_, _, err := x.State(t.Context())
					errs <- err
				}()
			}
			synctest.Wait()
			close(proceed)
			for range cap(errs) {
				require.Equal(t, broken, <-errs != nil)
			}
			x.Stop(nil)
			require.NoError(t, x.Wait(t.Context()))
			require.Equal(t, 1, app.calls)
			require.Equal(t, !broken, x.sound)
		})
	}
}

// slowDigester returns from Digest when it is closed.
type slowDigester chan struct{}

func (d slowDigester) Digest() message.Digest { <-d; return message.Digest{1} }

// A checkpoint counts as executed as soon as its replies exist, however long its digest takes.
func TestExecutedDoesNotWaitForTheDigest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := make(slowDigester)
		defer close(app)
		x, _ := start(t, app, func(exec.Batch) [][]byte { return nil })

		for seq := range message.Seq(parttest.Interval) {
			decide(x, seq+1)
		}

		require.EqualValues(t, parttest.Interval, x.Status().Executed)
	})
}

// A block that is executed does not stay in memory while later ones wait (spec D1).
func TestExecutedBlockIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var blocks []core.Decided
		for seq := range message.Seq(2) {
			blocks = append(blocks, core.Decided{Point: message.Point{Seq: seq + 1}, Block: message.Block{Payload: new(message.Payload)}})
		}
		first := weak.Make(blocks[0].Block.Payload)
		proceed := make(chan struct{})
		defer close(proceed)
		x, _ := start(t, new(parttest.Tape), func(exec.Batch) [][]byte {
			<-proceed
			return nil
		})
		x.Enqueue(&core.Output{Execute: blocks})
		clear(blocks)

		proceed <- struct{}{}
		synctest.Wait()
		runtime.GC()

		require.Nil(t, first.Value())
	})
}
