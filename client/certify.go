package client

import (
	"context"
	"slices"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// DoCertified is Do for a result that others have to believe: it returns a proof, which anybody can check who has the
// cluster's genesis file (package cert, spec X3). That takes a round trip more, and a signature of each replica. The
// operation has a request of its own, and op must not change before DoCertified returns.
//
// The errors are those of Do, and a *UnprovenError, which has the result, if the operation was executed and there is no
// proof. What Resolve tells later of an unknown outcome has none either.
//
// Until DoCertified returns, the number of the operation stays in the session's window. If that is all that keeps
// others from being sent, and replicas have been silent for some seconds, it gives up with ErrUnanswered.
func (c *Client) DoCertified(ctx context.Context, op []byte) (*cert.Proof, error) {
	members, err := c.voters()
	if err != nil {
		return nil, err
	}
	o := &caller.Op{Data: op, Keep: true}
	result, err := c.do(ctx, o)
	if err != nil {
		return nil, err
	}
	request := *o.Call().Request()
	request.Op = op
	all := cert.NewCollector(members, request, o.Call().Seq(), result)

	s := &signatures{news: make(chan struct{}, 1), list: make([]*message.Result, c.members.Len())}
	c.mu.Lock()
	k := c.caller.Certify(o, c.clock.Now())
	k.Tag = s
	c.mu.Unlock()
	c.kick()
	p, err := c.collect(ctx, k, s, all)
	apart := ""
	if err != nil && err != ErrClosed { //nolint:errorlint // then no replica is linked
		apart = c.reach().missing
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.kick() // others may wait for the number
	defer c.caller.Release(k)
	if err != nil {
		return nil, &UnprovenError{Result: result, Err: err, why: c.caller.Why(k) + apart}
	}
	return p, nil
}

// signatures are those of one result that came and were not checked yet.
type signatures struct {
	news chan struct{}     // holds a token: there is something new
	list []*message.Result // by member; the client's lock is for them
}

func (s *signatures) tell() {
	select {
	case s.news <- struct{}{}:
	default:
	}
}

// collect checks signatures until they make a proof, or cannot.
func (c *Client) collect(ctx context.Context, k *caller.Certification, s *signatures, all *cert.Collector) (*cert.Proof, error) {
	for {
		select {
		case <-s.news:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-c.closing:
			return nil, ErrClosed
		}
		c.mu.Lock()
		list := slices.Clone(s.list)
		clear(s.list)
		c.mu.Unlock()
		right := make([]bool, len(list))
		for i, r := range list {
			right[i] = r != nil && all.Add(r) == nil
		}
		if p := all.Proof(); p != nil {
			return p, nil
		}
		c.mu.Lock()
		for i, r := range list {
			if r != nil {
				c.caller.Signed(k, i, right[i])
			}
		}
		err := k.Err()
		c.mu.Unlock()
		if err != nil {
			return nil, err
		}
	}
}

// ask sends questions for signatures.
func (c *Client) ask(list []caller.Question) {
	for i := range list {
		frame, err := wire.Append(nil, &list[i].Certify)
		if err != nil {
			panic("client: " + err.Error()) // it has no signature
		}
		c.sendTo(list[i].To, frame)
	}
}

// answered takes a frame if it is a member's answer to a question for its signature. One that comes late is dropped.
func (c *Client) answered(member int, frame []byte) bool {
	if len(frame) == 0 {
		return false
	}
	if kind := message.Kind(frame[0]); kind != message.KindCertify && kind != message.KindResult {
		return false
	}
	decoded, err := wire.Decode(frame)
	if err != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var k *caller.Certification
	switch m := decoded.(type) {
	case *message.Certify:
		if k = c.caller.Certifying(m.Request); k != nil {
			c.caller.Refused(k, member, m.Refusal)
		}
	case *message.Result:
		if k = c.caller.Certifying(m.Request); k != nil {
			k.Tag.(*signatures).list[member] = m
		}
	}
	if k != nil {
		k.Tag.(*signatures).tell()
	}
	return true
}
