package liveheap

import (
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// rawClient is a client with a session that follows no rules, and discards its replies.
type rawClient struct {
	cluster  *cluster
	key      message.Signer
	endpoint transport.Endpoint
	session  message.SessionID
	number   uint64 // of the last request
}

// newRawClients returns clients whose keys are established, so that no ration slows them down.
func (c *cluster) newRawClients(count int) (list []*rawClient) {
	for range count {
		list = append(list, c.newRawClient())
	}
	synctest.Sleep(11 * time.Second)
	return list
}

func (c *cluster) newRawClient() *rawClient {
	key := c.newKey()
	sessions := make(chan message.SessionID, 1)
	endpoint, err := c.network.JoinClient(key.Public(), transport.Config{
		Members: c.addresses,
		Handler: c.reading.guard(func(_ transport.Peer, frame []byte) {
			m, _ := wire.Decode(frame)
			if replies, ok := m.(*message.Replies); ok {
				select {
				case sessions <- replies.List[0].Session:
				default:
				}
			}
		}),
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = endpoint.Close() })
	c.variables["C"]++
	r := &rawClient{cluster: c, key: key, endpoint: endpoint}
	opening := c.frameOf(c.opening(key))
	for _, m := range c.genesis.Members {
		r.send(m.ID, opening)
	}
	r.session = <-sessions
	return r
}

// next returns a request with the next number.
func (r *rawClient) next(kind message.RequestType, op []byte) message.Request {
	r.number++
	return r.cluster.signed(r.key, message.Request{Type: kind, Session: r.session, Number: r.number, Awaited: 1, Op: op})
}

// long returns an operation of the greatest length.
func (r *rawClient) long() message.Request {
	return r.next(message.RequestOperation, make([]byte, r.cluster.genesis.OpBytes))
}

func (r *rawClient) send(to message.ReplicaID, frame []byte) {
	r.endpoint.Send(r.cluster.genesis.Members[to].Key, transport.Frame{Class: transport.Bulk, Data: frame})
}

func (c *cluster) opening(key *crypto.PrivateKey) message.Request {
	return c.signed(key, message.Request{Type: message.RequestOpen, Number: 1})
}

func (c *cluster) signed(key message.Signer, q message.Request) message.Request {
	q.Client = key.Public()
	q.ByDigest = q.Long()
	require.NoError(c.t, c.door.SignRequest(key, &q))
	return q
}

func (c *cluster) frameOf(list ...message.Request) []byte {
	return c.encode(&message.Requests{List: list})
}

func (c *cluster) encode(m message.Message) []byte {
	frame, err := wire.Append(nil, m)
	require.NoError(c.t, err)
	return frame
}
