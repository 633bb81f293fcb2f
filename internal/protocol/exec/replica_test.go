package exec_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

var (
	self, alice, bob = message.PublicKey{1}, message.PublicKey{2}, message.PublicKey{3}
	absent           = message.PublicKey{4} // it is not connected

	errBroken = errors.New("broken")
)

// ledger is a durable application that appends each operation to its state, and returns the new state. It answers a
// query with its state too.
type ledger struct {
	state              []byte
	metas              map[message.Seq][]byte
	applied, forgotten message.Seq
	program            session.Program

	batch  exec.Batch // the last one
	broken string     // the method that fails, by a panic if it cannot return an error
}

func (a *ledger) fails(method string) error {
	if a.broken == method {
		return errBroken
	}
	return nil
}

func (a *ledger) panics(method string) {
	if err := a.fails(method); err != nil {
		panic(err)
	}
}

func (a *ledger) Execute(b exec.Batch) (results [][]byte) {
	a.panics("Execute")
	for q := range b.Executed {
		for op := range q.Ops() {
			a.state = slices.Concat(a.state, op)
			results = append(results, a.state)
		}
	}
	b.Outcomes = slices.Clone(b.Outcomes)
	a.batch, a.applied, a.metas[b.Point.Seq] = b, b.Point.Seq, exec.Meta(b.Point, b.Before, results, nil)
	return results
}

func (a *ledger) Digest() message.Digest {
	a.panics("Digest")
	return sha256.Sum256(a.state)
}

func (a *ledger) Versions() (oldest, newest uint32) {
	a.panics("Versions")
	return a.program.Oldest, a.program.Newest
}

func (a *ledger) Query(message.PublicKey, []byte) ([]byte, error) { return a.state, nil }
func (a *ledger) Applied() (message.Seq, error)                   { return a.applied, a.fails("Applied") }
func (a *ledger) Meta(seq message.Seq) ([]byte, error)            { return a.metas[seq], a.fails("Meta") }

func (a *ledger) Forget(through message.Seq) error {
	a.forgotten = through
	return a.fails("Forget")
}

func (a *ledger) Snapshot(w io.Writer) error {
	_, err := w.Write(a.state)
	return errors.Join(err, a.fails("Snapshot"))
}

func (a *ledger) Restore(r io.Reader) (err error) {
	a.state, err = io.ReadAll(r)
	return errors.Join(err, a.fails("Restore"))
}

// replica is the executor of a cluster's only member, and its clients. Every second block is a checkpoint, and a block
// with two clients is crowded.
type replica struct {
	*exec.Executor
	t   *testing.T
	cfg exec.Config
	app *ledger

	log     []*core.Decided
	quiet   bool // the clients want no optional replies
	replies []message.Reply
}

func start(t *testing.T, options ...func(*exec.Config)) *replica {
	g := message.Genesis{Interval: 2, Level: message.ReadLevel, Members: []message.Member{{Key: self, Power: 1}}}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	sessions, err := session.Config{Replies: true}.Agreed(&g)
	require.NoError(t, err)
	a := &ledger{metas: map[message.Seq][]byte{}}
	r := &replica{t: t, app: a, cfg: exec.Config{
		App: exec.App{Value: a, Execute: a.Execute, Digest: a.Digest, Versions: a.Versions, Query: a.Query, OrderQueries: true},
		Guard: func(call func()) (err error) {
			defer func() { err, _ = recover().(error) }()
			call()
			return nil
		},
		Cluster: cluster, Members: members, Key: self, Interval: g.Interval, Sessions: sessions, FewClients: 1,
	}}
	for _, set := range options {
		set(&r.cfg)
	}
	r.restart()
	return r
}

// restart replaces the executor by one at block 0.
func (r *replica) restart() {
	r.Executor = exec.New(r.cfg)
	require.NoError(r.t, r.AskVersions())
}

func (*replica) Connected(client message.PublicKey) bool { return client != absent }

func (r *replica) Wanted(*message.Request) bool { return !r.quiet }

func (r *replica) Add(_ *message.Request, reply message.Reply, _ int) {
	r.replies = append(r.replies, reply)
}

// decide appends a block to the log.
func (r *replica) decide(reqs ...message.Request) *core.Decided {
	seq := len(r.log) + 1
	d := &core.Decided{Point: message.Point{Seq: message.Seq(seq), Chain: message.Digest{byte(seq)}}}
	d.Block.Payload = &message.Payload{Requests: reqs}
	r.log, r.replies = append(r.log, d), nil
	return d
}

// execute decides and executes a block.
func (r *replica) execute(reqs ...message.Request) core.Executed {
	r.t.Helper()
	e, err := r.Execute(r.decide(reqs...), r, nil)
	require.NoError(r.t, err)
	return e
}

// opened returns a replica whose first block has opened the sessions that operation uses.
func opened(t *testing.T, options ...func(*exec.Config)) *replica {
	r := start(t, options...)
	r.execute(opening(self, 1), opening(alice, 1), opening(bob, 1))
	return r
}

func opening(client message.PublicKey, nonce uint64) message.Request {
	return message.Request{Type: message.RequestOpen, Client: client, Number: nonce}
}

func operation(client message.PublicKey, number uint64, op string) message.Request {
	return message.Request{Client: client, Session: message.SessionID{Seq: 1, Pos: uint32(client[0] - 1)}, Number: number, Op: []byte(op)}
}

// bundle returns a request with the operations, which are separated by spaces.
func bundle(client message.PublicKey, number uint64, ops string) message.Request {
	q := operation(client, number, "")
	q.Type, q.Op = message.RequestBundle, message.AppendBundle(nil, bytes.Fields([]byte(ops)))
	return q
}

func query(client message.PublicKey, number uint64) message.Request {
	q := bundle(client, number, "?")
	q.Type = message.RequestQuery
	return q
}
