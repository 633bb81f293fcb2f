package inject

import (
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// FloodOp is the operation of both floods. The built-in application does not count it, so the checks of a run see only
// the operations of the established clients.
const FloodOp = faulty.FloodOp

// floodSession is the session of an invented key.
type floodSession struct {
	key    *crypto.PrivateKey
	id     message.SessionID
	number uint64 // of its newest operation
}

// operation returns the session's newest operation.
func (s *floodSession) operation(door *message.Door) message.Request {
	awaited := s.number - min(s.number-1, floodOutstanding)
	return signedBy(door, s.key, message.Request{Session: s.id, Number: s.number, Awaited: awaited, Op: []byte(FloodOp)})
}

func floodOpening(door *message.Door, key *crypto.PrivateKey) message.Request {
	return signedBy(door, key, message.Request{Type: message.RequestOpen, Number: 1})
}

func signedBy(door *message.Door, key *crypto.PrivateKey, r message.Request) message.Request {
	r.Client = key.Public()
	_ = door.SignRequest(key, &r) // signing with an in-memory key cannot fail
	return r
}

// sendRequests sends requests in one frame, and reports whether the link took it.
func sendRequests(link transport.Endpoint, to transport.Peer, list []message.Request) bool {
	if len(list) == 0 {
		return false
	}
	frame, err := wire.Append(nil, &message.Requests{List: list})
	return err == nil && link.Send(to, transport.Frame{Class: transport.Bulk, Data: frame})
}
