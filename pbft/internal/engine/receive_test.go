package engine

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// client is the index of a key that belongs to no member of a quartet.
const client = 9

// outsider is a client of a rig. It needs no real key, because it does not sign.
var outsider = transport.Peer{1}

// mailbox is an endpoint that keeps what is sent.
type mailbox struct {
	post

	mu     sync.Mutex
	frames [][]byte
}

func (b *mailbox) Send(_ transport.Peer, f transport.Frame) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.frames = append(b.frames, f.Data)
	return true
}

func (*mailbox) SetMembers(map[transport.Peer]string) error { return nil }

// take waits until nothing more is sent, and removes all messages. A frame that cannot be decoded gives nil.
func (b *mailbox) take() (list []message.Message) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, frame := range b.frames {
		m, _ := wire.Decode(frame)
		list = append(list, m)
	}
	b.frames = nil
	return list
}

// kinds is like take, but returns only the kinds of the messages.
func (b *mailbox) kinds() (list []message.Kind) {
	for _, m := range b.take() {
		list = append(list, m.Kind())
	}
	return list
}

// only requires that one message was sent, and returns it.
func only[M message.Message](t *testing.T, b *mailbox) M {
	t.Helper()
	list := b.take()
	require.Len(t, list, 1)
	require.IsType(t, *new(M), list[0])
	return list[0].(M)
}

func frameOf(t *testing.T, m message.Message) []byte {
	frame, err := wire.Append(nil, m)
	require.NoError(t, err)
	return frame
}

// doorkeeper is an application that rejects the operation "no".
type doorkeeper struct{ extension.Point }

func (doorkeeper) AdmitClient(_ message.PublicKey, op []byte) error {
	if string(op) == "no" {
		return errors.New("not admitted")
	}
	return nil
}

// newLinkedQuartet returns a quartet whose application is a doorkeeper with an extension, and all that it sends.
func newLinkedQuartet(t *testing.T, ext any) (*quartet, *mailbox) {
	r, from := newRigOf(t, func(app *exec.App) { app.Resolve(doorkeeper{extension.New(ext)}) })
	return r.quartet(t, from, func(cfg *Config) {
		cfg.Peers = peers.New(r.Life, peers.Config{Cluster: cfg.Door.Cluster()}, cfg.Door.Members())
		cfg.Peers.Connect(&r.out)
	}), &r.out
}

func (q *quartet) key(i int) transport.Peer { return q.ring.Signer(i).Public() }

// receive passes a message from a link to the engine, and waits until it has had its effect.
func (q *quartet) receive(t *testing.T, from transport.Peer, m message.Message) {
	q.Receive(from, frameOf(t, m))
	synctest.Wait()
}

// delivered empties the inbox, and returns the messages that were in it.
func (q *quartet) delivered() (list []message.Message) {
	for len(q.inbox) > 0 {
		if m := (<-q.inbox).Message(); m != nil {
			list = append(list, m)
		}
	}
	return list
}

// requests returns requests that the client has signed.
func (q *quartet) requests(t *testing.T, list ...message.Request) *message.Requests {
	for i := range list {
		list[i].Client = q.key(client)
		require.NoError(t, q.Door.SignRequest(q.ring.Signer(client), &list[i]))
	}
	return &message.Requests{List: list}
}

// operations is like requests, with one request for each operation.
func (q *quartet) operations(t *testing.T, ops ...string) *message.Requests {
	var list []message.Request
	for i, op := range ops {
		list = append(list, message.Request{Session: message.SessionID{Seq: 2}, Number: uint64(i + 1), Op: []byte(op)})
	}
	return q.requests(t, list...)
}

// The loop gets only valid messages that concern the protocol, and only from those who may send them (spec N8, D1).
func TestWhatReachesTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, nil)
		vote := new(message.Suspect)
		_, err := q.Door.Sign(q.ring.Signer(1), 1, vote)
		require.NoError(t, err)
		forged, rest := q.operations(t, "a"), q.operations(t, "a")
		forged.List[0].Number++
		rest.From = 1
		for name, c := range map[string]struct {
			from    int
			message message.Message
			reaches bool
		}{
			"a member's vote":                      {1, vote, true},
			"another member's vote":                {2, vote, false},
			"a vote from a client":                 {client, vote, false},
			"a member's status":                    {1, new(message.Status), true},
			"a client's status":                    {client, new(message.Status), false},
			"a member's greeting":                  {1, &message.Hello{Cluster: q.Door.Cluster()}, true},
			"a greeting from another cluster":      {1, new(message.Hello), false},
			"a client's greeting":                  {client, &message.Hello{Cluster: q.Door.Cluster()}, false},
			"a request":                            {client, q.operations(t, "a"), true},
			"a forged request":                     {client, forged, false},
			"a rejected request":                   {client, q.operations(t, "no"), false},
			"a request that a member has admitted": {1, q.operations(t, "no"), true},
			"a request for further results":        {client, rest, false},
			"a client's preference":                {client, &message.Prefer{Quiet: true}, false},
			"a question about epochs":              {1, new(message.FetchEpoch), false},
			"an offer of snapshots":                {1, &message.Holds{First: 1}, false},
		} {
			q.receive(t, q.key(c.from), c.message)

			require.Equal(t, c.reaches, len(q.inbox) > 0, name)
			q.delivered()
		}
		q.receive(t, q.key(client), &message.Prefer{Quiet: true})
		require.Len(t, q.inbox, 1, "a preference that changes nothing is a complaint")
		require.NoError(t, q.Err())
	})
}

// The client is told of each rejected request, and the loop gets the others (spec X2).
func TestRejectedRequestsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newLinkedQuartet(t, nil)
		m := q.operations(t, "no", "a", "no")

		q.receive(t, q.key(client), m)

		require.Len(t, only[*message.Replies](t, out).List, 2)
		require.Equal(t, []message.Message{&message.Requests{List: m.List[1:2]}}, q.delivered())
	})
}

// brokenEndpoint panics when it should send.
type brokenEndpoint struct{ mailbox }

func (*brokenEndpoint) Send(transport.Peer, transport.Frame) bool { panic("in the endpoint") }

// A panic while a rejection is sent stops the replica, and is not blamed on the application.
func TestPanicAfterAdmissionIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, nil)
		q.Peers = peers.New(q.Life, peers.Config{}, q.Door.Members())
		q.Peers.Connect(new(brokenEndpoint))

		q.receive(t, q.key(client), q.operations(t, "no"))

		require.ErrorContains(t, q.Err(), "internal error, please report it: in the endpoint")
	})
}

// Requests of clients wait for the agreed time. Those that a member forwards have waited there (spec X19).
func TestOnlyClientsWaitForTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, parttest.Store{})

		q.receive(t, q.key(client), q.operations(t, "a"))
		require.Empty(t, q.delivered())

		q.receive(t, q.key(1), q.operations(t, "a"))
		require.Len(t, q.delivered(), 1)
	})
}

// Frames can arrive before the replica has its endpoint. If the start then fails, they have no effect.
func TestFramesBeforeAFailedStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, nil)
		q.Peers = peers.New(q.Life, peers.Config{}, q.Door.Members())
		q.lastTurn.Store(1)
		q.Stop(errDisk)

		require.NotPanics(t, func() {
			q.LinkUp(q.key(1))
			q.confirm(q.key(client), 0, new(message.Change))
			for _, m := range []message.Message{
				q.operations(t, "no"),
				&message.Read{Cluster: q.Door.Cluster(), Epoch: 1, Queries: [][]byte{{1}}},
				&message.FetchBackup{Query: []byte{1}},
				&message.EpochStatus{Epoch: 1},
				new(message.FetchEpoch),
				new(message.FetchHealth),
			} {
				q.receive(t, q.key(client), m)
			}
		})
		require.Zero(t, q.Measures.Rejections[measure.RejectedByApplication].Load(), "the application is not asked")
	})
}

// Only a member is greeted with votes. Everybody is told of a later epoch first (spec R6, G11).
func TestGreetingsOnNewLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newLinkedQuartet(t, nil)
		greeting := func(i int) []message.Kind {
			q.LinkUp(q.key(i))
			return out.kinds()
		}
		require.Equal(t, []message.Kind{message.KindHello}, greeting(1))
		require.Empty(t, greeting(client))

		q.enterEpoch(t)

		require.Equal(t, []message.Kind{message.KindEpoch, message.KindHello}, greeting(1))
		require.Equal(t, []message.Kind{message.KindEpoch}, greeting(client))
	})
}

// A reader gets nothing from another cluster that has the same members, and no answer for another epoch (spec Q1, Q2,
// W1).
func TestReadersOfOtherClustersAndEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRigOf(t, func(app *exec.App) {
			app.Query = func(_ message.PublicKey, query []byte) ([]byte, error) { return query, nil }
		})
		r.run(t, from)
		r.submit(t, "a")
		cluster, queries := r.Door.Cluster(), [][]byte{{1}}
		send := func(m message.Message) { r.engine.Receive(outsider, frameOf(t, m)) }

		send(&message.Read{Cluster: cluster, Queries: queries})
		require.Len(t, only[*message.Answers](t, &r.out).List, 1)
		send(&message.Read{Cluster: cluster, Epoch: 1, Queries: queries})
		require.Empty(t, only[*message.Answers](t, &r.out).List)
		send(&message.Watch{Cluster: cluster})
		only[*message.Events](t, &r.out)

		send(&message.Read{Queries: queries})
		send(new(message.Watch))
		require.Empty(t, r.out.kinds())
	})
}

// A client of release 0.9 asks for hashes only once the replica has answered such a READ without queries (spec Q6).
func TestReadWithoutQueriesIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRigOf(t, func(app *exec.App) {
			app.Query = func(_ message.PublicKey, query []byte) ([]byte, error) { return query, nil }
		})
		r.run(t, from)
		r.submit(t, "a")

		r.engine.Receive(outsider, frameOf(t, &message.Read{Cluster: r.Door.Cluster(), ID: 7, Hashes: true}))

		answers := only[*message.Answers](t, &r.out)
		require.EqualValues(t, 7, answers.ID)
		require.Empty(t, answers.List)
	})
}

// order has the outsider open a session and execute an operation, and returns its question for the signed result.
func (r *rig) order(t *testing.T) *message.Certify {
	send := func(q message.Request) message.Reply {
		r.engine.Receive(outsider, frameOf(t, &message.Requests{List: []message.Request{q}}))
		return only[*message.Replies](t, &r.out).List[0]
	}
	opened := send(message.Request{Client: outsider, Type: message.RequestOpen, Number: 1})
	reply := send(message.Request{Client: outsider, Session: opened.Session, Number: 2, Op: []byte("a")})
	return &message.Certify{Session: reply.Session, Number: reply.Number, Request: reply.Request}
}

// A result is signed only for the request that was executed. A link does not wait for an external signer (spec X3, D4).
func TestSigningOfResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		key := &slowKey{Signer: r.Key, gate: make(chan struct{})}
		r.cfg.Key = key
		r.run(t, from)
		question := r.order(t)
		other := *question
		other.Request[0]++

		r.engine.Receive(outsider, frameOf(t, &other))
		require.Equal(t, message.RefusalOther, only[*message.Certify](t, &r.out).Refusal)

		key.blocks.Store(true)
		r.engine.Receive(outsider, frameOf(t, question))
		require.Empty(t, r.out.kinds())
		close(key.gate)
		result := only[*message.Result](t, &r.out)
		require.Equal(t, question.Request, result.Request)
		require.NoError(t, r.Door.Signature(result))
	})
}

// Only a voter of the block's epoch signs a result (spec G13).
func TestOnlyVotersSignResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		r.run(t, from)
		question := r.order(t)
		r.engine.Stop(nil)
		r.engine.Wait()
		members, err := message.NewMembers(0, []message.Member{{ID: 1, Key: message.PublicKey{2}, Power: 1}})
		require.NoError(t, err)
		r.engine.pool = verify.New(message.NewDoor(r.Door.Cluster(), members, nil, false, r.Door.Limits()), 1)

		r.engine.certify([]apply.Claim{{Client: outsider, Certify: *question}}, true)

		require.Equal(t, message.RefusalForgotten, only[*message.Certify](t, &r.out).Refusal)
	})
}

// A client's proofs do not wait for a block each.
func TestClaimsAreLookedUpTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate chan struct{}
		r, from := newRigOf(t, func(app *exec.App) {
			execute := app.Execute
			app.Execute = func(b exec.Batch) [][]byte {
				if gate != nil {
					<-gate
				}
				return execute(b)
			}
		})
		r.cfg.Key = struct {
			crypto.Signer
			signing.InMemory
		}{Signer: r.Key}
		r.run(t, from)
		question := r.order(t)
		gate = make(chan struct{})
		defer close(gate)
		q := message.Request{Client: outsider, Session: question.Session, Number: 3, Op: []byte("b")}
		r.engine.Receive(outsider, frameOf(t, &message.Requests{List: []message.Request{q}}))
		synctest.Wait()

		for range 100 {
			frame := frameOf(t, question)
			go r.engine.Receive(outsider, frame)
			synctest.Wait()
		}

		require.Len(t, r.engine.claims, 99, "all but the first, which waits for the executor")
		require.Len(t, r.engine.nextClaims(), 99)
	})
}
