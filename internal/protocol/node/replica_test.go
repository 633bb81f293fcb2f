package node_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

var (
	ring      = cryptotest.NewRing(1)
	errBroken = errors.New("broken")
)

// genesis returns a cluster whose members have these voting powers. Member 0 is the first primary.
func genesis(powers ...uint64) *message.Genesis {
	g := &message.Genesis{Name: "test", Interval: 2}
	for i, power := range powers {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: ring.Signer(i).Public(), Power: power})
	}
	return g
}

// replica drives and observes a node. The test plays the other members.
type replica struct {
	*node.Node
	t    *testing.T
	door *message.Door
	now  clock.Instant

	broken   error // of the signer and of Advance
	requests int   // that it has signed
	events   []any // the kind of each message that the core got, and the other calls of the Observer
}

type option func(*node.Config, *core.Restored)

func newcomer(_ *node.Config, from *core.Restored) { from.Newcomer = true }

// supporting makes the member support level 1, and repeat its statement at an interval.
func supporting(repeat clock.Duration) option {
	return func(cfg *node.Config, _ *core.Restored) { cfg.Statements = node.Statements{Newest: 1, Repeat: repeat} }
}

func start(t *testing.T, g *message.Genesis, self message.ReplicaID, options ...option) *replica {
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	sessions, err := session.Config{}.Agreed(g)
	require.NoError(t, err)
	key := ring.Signer(int(self))
	r := &replica{t: t, door: message.NewDoor(cluster, members, ring.Verifier(), true, g.Limits()), now: clock.At(1)}
	cfg := node.Config{
		Core: core.Config{Self: self, Epochs: r.door.Epochs(), Interval: g.Interval, Sessions: sessions},
		Sign: func(m message.Signed) (message.Verified, error) {
			v, err := r.door.Sign(key, self, m)
			return v, errors.Join(err, r.broken)
		},
		SignRequest: func(q *message.Request) error {
			r.requests++
			return errors.Join(r.door.SignRequest(key, q), r.broken)
		},
		Validator: func() *message.Door { return r.door },
		Advance:   r.advance,
		Observer:  r,
	}
	from := core.Assemble(nil, message.Root(cluster))
	from.Now, from.Bootstrap, from.Sessions = r.now, true, session.New(sessions)
	for _, set := range options {
		set(&cfg, &from)
	}
	r.Node, err = node.New(cfg, from)
	require.NoError(t, err)
	return r
}

func (r *replica) Stepping(_ clock.Instant, v message.Verified) { r.note(v.Message().Kind()) }
func (r *replica) Ticking(clock.Instant)                        { r.note("tick") }
func (r *replica) Switched(*core.Core)                          { r.note("switched") }
func (r *replica) LevelHeld(why error)                          { r.note(why) }
func (r *replica) note(event any)                               { r.events = append(r.events, event) }

// saw checks the events since its last call.
func (r *replica) saw(events ...any) {
	r.t.Helper()
	require.Equal(r.t, events, r.events)
	r.events = nil
}

// advance replaces the validator by that of the next epoch.
func (r *replica) advance(cert *message.EpochCert) error {
	history, err := r.door.Epochs().Extend(ring.Verifier(), *cert)
	require.NoError(r.t, err)
	r.door = r.door.For(history)
	return r.broken
}

func (r *replica) verified(from message.ReplicaID, m message.Message) message.Verified {
	v, err := r.door.Verify(from, m)
	require.NoError(r.t, err)
	return v
}

func (r *replica) receive(from message.ReplicaID, m message.Message) {
	r.Step(r.now, r.verified(from, m))
}

// signed returns a message with one request, which a member has signed.
func (r *replica) signed(member int, q message.Request) *message.Requests {
	require.NoError(r.t, r.door.SignRequest(ring.Signer(member), &q))
	return &message.Requests{List: []message.Request{q}}
}

// support returns a member's statement that it supports level 1.
func (r *replica) support(member int) *message.Requests {
	s := message.Statement{Kind: message.StatementSupports, Level: 1, Alone: true, Number: 1}
	return r.signed(member, s.Request(ring.Signer(member).Public()))
}

// turn takes a turn, and returns the messages and the blocks of all its outputs.
func (r *replica) turn(in node.Input) (sent []message.Message, decided []core.Decided) {
	r.t.Helper()
	require.NoError(r.t, r.Begin(r.now, in))
	for more := true; more; {
		out, again, err := r.Output(r.now)
		require.NoError(r.t, errors.Join(err, out.Fault))
		for _, o := range append(out.Early, out.Send...) {
			sent = append(sent, o.Msg)
		}
		decided, more = append(decided, out.Execute...), again
	}
	return sent, decided
}

// decide takes a turn that decides blocks, and executes them.
func (r *replica) decide(in node.Input) {
	r.t.Helper()
	_, decided := r.turn(in)
	require.NotEmpty(r.t, decided)
	for _, d := range decided {
		r.Executed(r.now, node.Execution{Seq: d.Point.Seq})
	}
}

// sentAfter lets time pass, and returns the messages of type M that the next turn sends.
func sentAfter[M message.Message](r *replica, d clock.Duration, in node.Input) (list []M) {
	r.t.Helper()
	r.now = r.now.Add(d)
	sent, _ := r.turn(in)
	for _, m := range sent {
		if m, ok := m.(M); ok {
			list = append(list, m)
		}
	}
	return list
}
