// Package leveltest keeps a cluster below its next feature level, which it otherwise leaves within seconds. Tests need
// that to reach the states that stored clusters are in.
package leveltest

import (
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Hold makes a replica lose the other members' statements about levels, so that it confirms none (spec F2). The level
// stays while the remaining members are no quorum. cfg.Connect must be set.
func Hold(cfg *pbft.Config) {
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		return connect(func(from transport.Peer, frame []byte) {
			if !isAboutLevel(frame) {
				h(from, frame)
			}
		}, up)
	}
}

func isAboutLevel(frame []byte) bool {
	if len(frame) == 0 || message.Kind(frame[0]) != message.KindRequests {
		return false
	}
	m, _ := wire.Decode(frame) // the replica refuses a malformed frame itself
	requests, ok := m.(*message.Requests)
	if !ok || len(requests.List) != 1 {
		return false
	}
	s, ok := requests.List[0].Statement()
	return ok && s.Kind != message.StatementTick
}
