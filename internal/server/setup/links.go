package setup

import (
	"context"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// Endpoint is a client's end of its links, as the transports of this module implement it.
type Endpoint interface {
	transport.Endpoint
	Link(transport.Peer) (transport.Link, bool)
	Changed() <-chan struct{}
	SetMembers(map[transport.Peer]string) error
}

// Dialer makes an Endpoint.
type Dialer func(transport.Config) (Endpoint, error)

// TCP returns a Dialer that connects over TLS with a key. override is transport.Config.Override.
func TCP(key crypto.Signer, override func(transport.Peer) string) Dialer {
	return func(cfg transport.Config) (Endpoint, error) {
		cfg.Override = override
		local, signer := signing.ForTLS(key)
		return tcp.New(tcp.Config{Key: local, Signer: signer, Config: cfg})
	}
}

// Links lets one goroutine put questions to replicas without a session. It must be closed.
type Links struct {
	Endpoint

	// Inbox has what the replicas send. The messages are decoded, but not validated.
	Inbox  <-chan Received
	cancel context.CancelFunc
}

// Received is a message from a replica, or nil if its link has come up.
type Received struct {
	From    transport.Peer
	Message message.Message
}

// Connect begins to connect to replicas at the given addresses.
func (dial Dialer) Connect(replicas map[transport.Peer]string) (*Links, error) {
	ctx, cancel := context.WithCancel(context.Background())
	inbox := make(chan Received)
	post := func(from transport.Peer, m message.Message) {
		select {
		case inbox <- Received{from, m}:
		case <-ctx.Done():
		}
	}
	net, err := dial(transport.Config{
		Members: replicas, OnUp: func(p transport.Peer) { post(p, nil) },
		Handler: func(p transport.Peer, frame []byte) {
			if m, err := wire.Decode(frame); err == nil {
				post(p, m)
			}
		},
	})
	if err != nil {
		cancel()
		return nil, err
	}
	return &Links{Endpoint: net, Inbox: inbox, cancel: cancel}, nil
}

// Tell sends messages to a replica. They are lost if its link is down.
func (l *Links) Tell(to transport.Peer, list ...message.Message) {
	for _, m := range list {
		if frame, err := wire.Append(nil, m); err == nil {
			l.Send(to, transport.Frame{Data: frame})
		}
	}
}

// Close ends the links.
func (l *Links) Close() error {
	l.cancel() // releases the callbacks, for which the endpoint waits
	return l.Endpoint.Close()
}
