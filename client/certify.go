package client

import (
	"context"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// DoCertified is like Do, but returns a proof of the result that anyone with the cluster's genesis file can verify
// (package cert, spec X3). It costs one more round trip and a signature from each replica. The operation gets a request
// of its own, and op must not change before DoCertified returns.
//
// It fails like Do. If the operation was executed but no proof could be collected, it returns an *UnprovenError, which
// holds the result. An unknown outcome can be passed to Resolve, which returns the result without a proof.
//
// The operation keeps its number in the session's window until DoCertified returns. If that number blocks other
// operations or keeps them postponed, and the replicas have been silent for several seconds, DoCertified gives up with ErrUnanswered.
func (c *Client) DoCertified(ctx context.Context, op []byte) (*cert.Proof, error) {
	founders, err := c.voters()
	if err != nil {
		return nil, err
	}
	o := &caller.Op{Data: op, Keep: true}
	result, err := c.do(ctx, o)
	if err != nil {
		return nil, err
	}
	s := &signatures{founders: founders, request: *o.Call().Request(), block: o.Call().Seq(), result: result, news: make(chan struct{}, 1)}
	s.request.Op = op
	c.mu.Lock()
	k := c.caller.Certify(o, c.clock.Now())
	k.Tag = s
	_ = c.chooseSigners(k, s) // collect reports the error
	c.mu.Unlock()
	p, err := c.collect(ctx, k, s)
	apart := ""
	if err != nil && err != ErrClosed { //nolint:errorlint // then no replica is linked
		apart = c.connectivity().missing
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.kick() // other operations may be waiting for the window to move
	defer c.caller.Release(k)
	if err != nil {
		return nil, &UnprovenError{Result: result, Err: err, why: c.caller.Why(k) + apart}
	}
	return p, nil
}

// signers returns the members of the genesis, who say how many must sign a proof.
func (c *Config) signers() (*cert.Members, error) {
	m, err := cert.NewMembers(c.Genesis)
	if err == nil && c.QuorumProofs {
		m = m.RequireQuorum()
	}
	return m, err
}

// signatures collects the signatures for one result.
type signatures struct {
	founders *cert.Members
	request  message.Request
	block    message.Seq
	result   []byte

	voters   *message.Members // of the epoch of block, as far as the client knows
	verified *cert.Collector

	news    chan struct{}                      // signaled when arrived or the certification has changed
	arrived map[transport.Peer]*message.Result // not verified yet; guarded by Client.mu
}

// collect verifies signatures until they form a proof, or until that is impossible.
func (c *Client) collect(ctx context.Context, k *caller.Certification, s *signatures) (*cert.Proof, error) {
	right := make(map[transport.Peer]bool)
	for {
		c.mu.Lock()
		for peer, ok := range right {
			if i := c.Members().IndexOfKey(peer); i >= 0 {
				c.caller.Signed(k, i, ok)
			}
		}
		err := c.chooseSigners(k, s)
		arrived, epochs := s.arrived, c.epochs.news
		s.arrived = nil
		c.mu.Unlock()
		clear(right)
		for peer, r := range arrived {
			right[peer] = s.verified.Add(r) == nil
		}
		switch {
		case len(arrived) == 0 && err != nil:
			return nil, err
		case len(arrived) > 0:
			if p := s.verified.Proof(); p != nil {
				return p, nil
			}
			signal(s.news)
		}
		select {
		case <-s.news:
		case <-epochs:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-c.closing:
			return nil, ErrClosed
		}
	}
}

// chooseSigners begins the proof anew if the result's block turns out to belong to another epoch, since a reply may
// arrive before the certificate that begins its epoch (spec G13). It returns why there will be no proof, if that is
// certain. c.mu must be held.
func (c *Client) chooseSigners(k *caller.Certification, s *signatures) error {
	history := c.history.Load()
	if voters := history.Through(history.Of(s.block)).Members(); voters != s.voters {
		members, err := s.founders.With(history)
		if err != nil {
			return err
		}
		s.voters, s.verified = voters, cert.NewCollector(members, s.request, s.block, s.result)
		c.caller.SetSigners(k, voters, c.clock.Now())
		c.kick()
	}
	return k.Err()
}

// ask sends CERTIFY messages.
func (c *Client) ask(members *message.Members, list []caller.Question) {
	for i := range list {
		c.sendTo(members.At(list[i].To).Key, mustEncode(&list[i].Certify))
	}
}

// onCertifyAnswer handles a member's signature or its refusal to sign. A late answer is dropped.
func (c *Client) onCertifyAnswer(peer transport.Peer, answer message.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	member := c.Members().IndexOfKey(peer)
	if member < 0 {
		return
	}
	var k *caller.Certification
	switch m := answer.(type) {
	case *message.Certify:
		if k = c.caller.Certifying(m.Request); k != nil {
			c.caller.Refused(k, member, m.Refusal)
		}
	case *message.Result:
		if m.Epoch > c.Members().Epoch() {
			c.noteEpoch(peer, m.Epoch) // the member is asked again once the client can verify its signature
		} else if k = c.caller.Certifying(m.Request); k != nil {
			k.Tag.(*signatures).add(peer, m)
		}
	}
	if k != nil {
		signal(k.Tag.(*signatures).news)
	}
}

func (s *signatures) add(peer transport.Peer, m *message.Result) {
	if s.arrived == nil {
		s.arrived = make(map[transport.Peer]*message.Result)
	}
	s.arrived[peer] = m
}
