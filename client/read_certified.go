package client

import (
	"context"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

func init() {
	readproof.Ask = func(ctx context.Context, c any, q readproof.Question, atLeast message.Seq) (*readproof.Proof, error) {
		return c.(*Client).readCertified(ctx, q, atLeast)
	}
}

// ReadCertified is like Read, and also returns a proof for somebody who does not trust this client (spec Q7). That party draws
// a random challenge for each call, and checks the proof with cert.VerifyAnswer. It then knows that the answer reflects every
// operation that had completed when it drew the challenge. The proof contains the query and the answer.
//
// The application's refusal is proved too, so ErrQuery, ErrNoQuery and ErrAnswerTooLong come with a proof if they are the replicas'
// answer. Config.QueryOperation and Config.Home have no effect. A quorum must sign the same answer, so the call lasts until ctx
// ends if Query is not deterministic. The longest query is 144 bytes shorter than for Read.
func (c *Client) ReadCertified(ctx context.Context, query []byte, challenge [32]byte) (answer, proof []byte, err error) {
	p, err := c.readCertified(ctx, readproof.Question{Challenge: challenge, Query: query}, 0)
	if err != nil {
		return nil, nil, err
	}
	answer, err = decodeAnswer(p.Answer)
	return answer, p.Encode(), err
}

func (c *Client) readCertified(ctx context.Context, q readproof.Question, atLeast message.Seq) (*readproof.Proof, error) {
	if err := checkQuery(q.Query, c.queryBytes()-reads.CertifiedOverhead); err != nil {
		return nil, err
	}
	began := c.sampleRead()
	signed := &reads.Certification{Topic: q.Topic, Challenge: q.Challenge}
	list := []reads.Read{{Query: q.Query, Stale: q.Topic == message.TopicEvents, AtLeast: max(atLeast, c.Seen()), Certification: signed}}
	if err := c.askUnordered(ctx, list); err != nil {
		return nil, err
	}
	if !began.IsZero() {
		c.measures.Reads.Observe(c.clock.Now().Sub(began), 1)
	}
	history := c.history.Load().Through(signed.Epoch)
	p := &readproof.Proof{
		Question: q, Cluster: history.Cluster(), Epoch: signed.Epoch, Client: c.cfg.Key.Public(),
		Certs: message.AppendEpochCerts(nil, history.Certs()...), Answer: list[0].Answer(),
	}
	for _, v := range signed.Votes {
		p.Votes = append(p.Votes, readproof.Vote(v))
	}
	return p, nil
}

// verifyAnswers empties those of a member's answers that it has not validly signed. It reports whether any read waits for m.
func (c *Client) verifyAnswers(peer transport.Peer, m *message.Answers) bool {
	expected, keys := c.expect(peer, m)
	expected.DropForged(m, keys, peer)
	return expected != nil
}

func (c *Client) expect(peer transport.Peer, m *message.Answers) (reads.Expected, *crypto.Keyring) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, members := &c.reading, c.Members()
	member := members.IndexOfKey(peer)
	if member < 0 {
		return nil, nil
	}
	expected := r.reader.Expect(member, m)
	if expected != nil && r.keysOf != members {
		keys := make([]crypto.PublicKey, members.Len())
		for i := range keys {
			keys[i] = members.At(i).Key
		}
		r.keys, r.keysOf = crypto.NewKeyring(keys...), members
	}
	return expected, r.keys
}

// orderRead orders a certified READ, and waits until that has ended or the client is closed. The outcome does not matter, because
// the answers arrive as those of any READ do, and the reader asks again if they do not.
func (c *Client) orderRead(o reads.Ordering) {
	c.doAll(context.Background(), []caller.Op{{Data: o.Query, Query: true, Alone: true}})
	now := c.clock.Now()
	c.mu.Lock()
	c.reading.reader.Ordered(o.ID, now)
	c.sendReadsAndUnlock(now)
}
