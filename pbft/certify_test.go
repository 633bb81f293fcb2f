package pbft_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// certify asks replica i to sign the result of a request, and returns its answer.
func (r *remote) certify(i int, q message.Request, digest message.Digest) message.Message {
	r.t.Helper()
	frame, err := wire.Append(nil, &message.Certify{Session: q.Session, Number: q.Number, Request: digest})
	require.NoError(r.t, err)
	require.True(r.t, r.net.Send(r.c.keys[i].Public(), transport.Frame{Data: frame}))
	return <-r.signed
}

// refusal returns why replica i does not sign.
func (r *remote) refusal(i int, q message.Request, digest message.Digest) message.Refusal {
	r.t.Helper()
	m, refused := r.certify(i, q, digest).(*message.Certify)
	require.True(r.t, refused, "replica %d has signed", i)
	return m.Refusal
}

// resultSigner counts the results that it signs.
type resultSigner struct {
	crypto.Signer
	results atomic.Int64
}

func (s *resultSigner) Sign(msg []byte) ([]byte, error) {
	if message.Kind(msg[10]) == message.KindResult {
		s.results.Add(1)
	}
	return s.Signer.Sign(msg)
}

// Each replica signs the result of what it executed, in equal words and once, however often it is asked (spec X3).
func TestReplicasSignResults(t *testing.T) {
	var signers [4]resultSigner
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		signers[cfg.Self].Signer = cfg.Key
		cfg.Key = &signers[cfg.Self]
	})
	c.startAll()
	client := newRemote(t, c)
	q := message.Request{Session: client.open(0), Number: 1, Op: []byte("lock db")}
	for i := range c.reps {
		reply := client.ask(i, q)
		first := client.certify(i, q, reply.Request)
		require.IsType(t, &message.Result{}, first)
		m := *first.(*message.Result)
		require.NoError(t, client.door.Signature(&m))
		m.Sig = nil
		require.Equal(t, message.Result{
			Seq: reply.Seq, Request: reply.Request, Value: message.ResultDigest(number(7)), Signer: message.ReplicaID(i),
		}, m)
		for range 10 {
			require.Equal(t, first, client.certify(i, q, reply.Request))
		}
		require.EqualValues(t, 1, signers[i].results.Load())
	}
}

// A client gets no signature for what was never executed: a second request under a used number is answered with the
// first one's result, and neither that nor any other digest is signed (spec X1, X3).
func TestReplicasSignNothingElse(t *testing.T) {
	disk := &image{}
	c := newCluster(t, 4, func(cfg *pbft.Config) {
		if cfg.Self == 3 {
			cfg.Application = open(disk, 1)
		}
	})
	c.startAll()
	client, other := newRemote(t, c), newRemote(t, c)
	q := message.Request{Session: client.open(0), Number: 1, Op: []byte("lock db")}
	second := q
	second.Op = []byte("lock everything")
	several := bundle(q.Session, 2, "a", "b")
	for i := range c.reps {
		first := client.ask(i, q)
		again := client.ask(i, second)
		require.Equal(t, first.Result, again.Result)
		require.Equal(t, message.RefusalOther, client.refusal(i, second, again.Request))
		require.Equal(t, message.RefusalOther, client.refusal(i, q, message.Digest{}))
		require.Equal(t, message.RefusalForgotten, other.refusal(i, q, first.Request), "another client's")
		require.Equal(t, message.RefusalForgotten, client.refusal(i, several, client.ask(i, several).Request), "a bundle")
		later := q
		later.Number = 3
		require.Equal(t, message.RefusalUnexecuted, client.refusal(i, later, first.Request))
	}
	signed := client.certify(3, q, client.ask(3, q).Request)
	require.IsType(t, &message.Result{}, signed)
	c.restart(0) // executes its log anew
	require.IsType(t, &message.Result{}, client.certify(0, q, client.ask(0, q).Request))
	c.restart(3) // resumes from the state that its application has kept, and reads the request in its log
	require.IsType(t, &message.Result{}, client.certify(3, q, client.ask(3, q).Request))
	require.Equal(t, message.RefusalOther, client.refusal(3, second, client.ask(3, second).Request))
}

// A client and a faulty member together prove nothing that was never ordered: no correct member signs it, and what they
// have signed of the first request under that number is of that alone (spec X3).
func TestNeverOrderedIsNotProved(t *testing.T) {
	c := newCluster(t, 4, nil)
	c.startAll()
	members, err := cert.NewMembers(c.genesis)
	require.NoError(t, err)
	client := newRemote(t, c)
	first := message.Request{Client: client.key.Public(), Session: client.open(0), Number: 1, Op: []byte("lock db")}
	second := first
	second.Op = []byte("lock everything")
	reply := client.ask(0, first)

	genuine, forged := cert.NewCollector(members, first, reply.Seq, reply.Result), cert.NewCollector(members, second, reply.Seq, reply.Result)
	for i := range 3 {
		client.ask(i, first) // it has executed it by now
		require.Equal(t, message.RefusalOther, client.refusal(i, second, forged.Request()))
		signed, ok := client.certify(i, first, genuine.Request()).(*message.Result)
		require.True(t, ok)
		require.NoError(t, genuine.Add(signed))
		require.ErrorIs(t, forged.Add(signed), cert.ErrForged)
	}
	lie := &message.Result{Seq: reply.Seq, Request: forged.Request(), Value: message.ResultDigest(reply.Result)}
	_, err = client.door.Sign(c.keys[3], 3, lie)
	require.NoError(t, err)
	require.NoError(t, forged.Add(lie))
	require.Nil(t, forged.Proof())
	p, err := cert.Verify(members, genuine.Proof().Bytes())
	require.NoError(t, err)
	require.Equal(t, "lock db", string(p.Operation()))
}
