package caller

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ring holds the members' keys from 0 on and the clients' from 1000 on.
var ring = cryptotest.NewRing(7)

// cluster is the cluster id of all requests in these tests.
var cluster = message.Digest{1}

func config(powers ...uint64) Config {
	var list []message.Member
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(10 + i), Key: ring.Signer(i).Public(), Power: power})
	}
	members, err := message.NewMembers(0, list)
	if err != nil {
		panic(err)
	}
	return Config{Key: ring.Signer(1000).Public(), Members: members, OpBytesMax: 64 << 10}
}

// bench is a Caller whose time and replies the test controls.
type bench struct {
	*Caller
	t   require.TestingT
	now clock.Instant
}

func newBench(t require.TestingT, cfg Config) *bench {
	b := &bench{Caller: New(cfg, clock.At(1)), t: t, now: clock.At(1)}
	b.cfg.Bundle, b.distance.took = 1, 1
	return b
}

// again returns a new bench for the same cluster.
func (b *bench) again() *bench {
	c := &bench{Caller: New(b.cfg, clock.At(1)), t: b.t, now: clock.At(1)}
	c.distance.took = 1
	return c
}

func (b *bench) pass(d clock.Duration) { b.now = b.now.Add(d) }

// submit submits an operation as Do does.
func (b *bench) submit(data []byte) (*Call, *Op) {
	o := &Op{Data: data}
	require.NoError(b.t, b.Submit(o))
	return o.call, o
}

// submitted submits an operation and returns its call.
func (b *bench) submitted(op string) *Call {
	x, _ := b.submit([]byte(op))
	return x
}

// turn acts as the sender, with links that accept everything.
func (b *bench) turn() (first, again []*Call) {
	again = b.due(b.now)
	b.markSent(again)
	for {
		list := b.stage(b.now, 8)
		if len(list) == 0 {
			return first, again
		}
		for _, x := range list {
			if b.launch(x, x.req.Digest(cluster), nil, b.now) {
				first = append(first, x)
			}
		}
		b.markSent(first)
	}
}

func (b *bench) answer(member int, r message.Reply) {
	r.Replica = b.members.At(member).ID
	b.route.members[member].lastReply = b.now
	b.Count(member, &r, Fingerprint(&r), b.now)
}

// done is what correct replicas answer once x is executed. Each operation of a bundle has a result of its own.
func done(x *Call, result string) message.Reply {
	r := message.Reply{
		Request: x.digest, Seq: 7, Session: x.req.Session, Number: x.req.Number, Result: []byte(result),
	}
	if x.req.Type == message.RequestBundle {
		var list [][]byte
		for i := range x.ops {
			list = append(list, []byte(resultOf(x, i, result)))
		}
		r.Result = message.AppendParts(nil, list)
	}
	return r
}

func resultOf(x *Call, place int, result string) string {
	if len(x.ops) == 1 {
		return result
	}
	return fmt.Sprint(result, place)
}

func coded(x *Call, code message.ReplyCode) message.Reply {
	r := done(x, "")
	r.Code = code
	return r
}

// openSession opens a session with the given id.
func (b *bench) openSession(id message.SessionID) {
	b.turn()
	require.NotNil(b.t, b.opener.call, "no opening is in flight")
	r := done(b.opener.call, "")
	r.Session = id
	for i := range b.members.Len() {
		b.answer(i, r)
	}
	require.Equal(b.t, id, b.session.id)
}

func session1() message.SessionID { return message.SessionID{Seq: 1, Pos: 2} }

// opened returns a bench with a session and one operation in flight.
func opened(t require.TestingT, cfg Config) (*bench, *Call) { return newBench(t, cfg).opened() }

func (b *bench) opened() (*bench, *Call) {
	x := b.submitted("op")
	b.turn()
	b.window.answered(b.opener.call, b.now)
	b.onOpening(b.opener.call, &message.Reply{Session: session1()}, b.now)
	for i := range b.route.members {
		b.route.members[i].lastReply = b.now
	}
	first, _ := b.turn()
	require.True(b.t, len(first) == 1 && first[0] == x)
	return b, x
}

func isSettled(x *Call) bool { return x.state == settled }
