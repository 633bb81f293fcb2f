package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// submission is a valid change of members on its way to the replicas. It is sent to all of them in rounds. In each
// round they are also asked to confirm a step anew, because confirmations lapse (spec G14).
type submission struct {
	change        *message.Change
	members, next *message.Members

	frame []byte // the signed request; nil while the step lacks confirmations
	last  uint64 // the last block that may carry it
	sent  []bool // by member, in this round; a link that comes up gets the change at once

	// These are set only for a step.
	collector *confirm.Collector
	digest    message.Digest
	question  []byte
	asked     []bool // like sent
	// answers has an entry for each member whose answer of this round is awaited or has not been collected. Client.mu
	// guards it.
	answers map[transport.Peer]*message.Confirmation
}

// submittedAs returns the request for a change of either form.
func submittedAs(change *message.Change, client message.PublicKey, epoch message.Epoch, list []message.Confirmation) message.Request {
	if change.IsStep() && !change.Forced {
		return change.ConfirmedRequest(client, epoch, list)
	}
	return change.Request(client, epoch)
}

// repeat sends a change to all members until its epoch has ended. The change has no reply: the certificate of the next
// epoch shows its outcome.
func (c *Client) repeat(ctx context.Context, s *submission) error {
	defer c.begin(s)()
	giveUp := c.clock.Now().Add(2 * surveyPatience * c.cfg.RetryMin)
	for due, pause := c.clock.Now(), c.cfg.RetryMin; ; {
		c.mu.Lock()
		news := c.epochs.news
		c.mu.Unlock()
		if ended, err := c.fate(s.next); ended {
			c.awaitSwitch(ctx, s.members)
			return err
		}
		if err := c.prepare(s); err != nil {
			return err
		}
		now := c.clock.Now()
		if s.frame == nil && !now.Before(giveUp) {
			return fmt.Errorf("%w: %s", ErrNotReady, s.collector.Lacking())
		}
		if !now.Before(due) {
			c.newRound(s)
			due = now.Add(pause)
			if s.frame != nil {
				pause = min(2*pause, surveyPatience*c.cfg.RetryMin)
			}
		}
		for i, m := range s.members.List() {
			s.asked[i] = s.asked[i] || s.question != nil && c.sendTo(m.Key, s.question)
			s.sent[i] = s.sent[i] || s.frame != nil && c.sendTo(m.Key, s.frame)
		}
		if err := c.sleep(ctx, news, due.Sub(now)); err != nil {
			return fmt.Errorf("client: the change of members was sent and may still take effect; submit it again to learn its outcome: %w%s",
				err, c.connectivity().missing)
		}
	}
}

// begin makes the client pass confirmations to a submission until end is called.
func (c *Client) begin(s *submission) (end func()) {
	s.sent, s.asked = make([]bool, s.members.Len()), make([]bool, s.members.Len())
	s.answers = make(map[transport.Peer]*message.Confirmation)
	if s.change.IsStep() { // even if it is forced, because the answers say whether it is void
		s.digest, s.question = s.change.Digest(c.validator.Cluster()), mustEncode(&message.FetchConfirmation{Step: s.change})
		s.collector = confirm.NewCollector(s.digest, s.members, s.next, crypto.Ed25519{})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epochs.submissions = append(c.epochs.submissions, s)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.epochs.submissions = slices.DeleteFunc(c.epochs.submissions, func(o *submission) bool { return o == s })
	}
}

func (c *Client) newRound(s *submission) {
	clear(s.sent)
	clear(s.asked)
	c.mu.Lock()
	for _, m := range s.members.List() {
		if _, kept := s.answers[m.Key]; !kept {
			s.answers[m.Key] = nil
		}
	}
	c.mu.Unlock()
	c.askAll(s.members)
}

// onConfirmation keeps one answer of each member in each round, so that a faulty one cannot keep the client signing.
func (c *Client) onConfirmation(peer transport.Peer, m *message.Confirmation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.epochs.submissions {
		if old, awaited := s.answers[peer]; awaited && old == nil && s.collector != nil && m.Step == s.digest {
			s.answers[peer] = m
			c.epochs.notify()
		}
	}
}

// collectAnswers passes the answers that have arrived to the collector, which verifies them without the lock.
func (c *Client) collectAnswers(s *submission) {
	for _, member := range s.members.List() {
		c.mu.Lock()
		m := s.answers[member.Key]
		if m != nil {
			delete(s.answers, member.Key)
		}
		c.mu.Unlock()
		if m != nil {
			s.collector.Add(member.Key, m)
		}
	}
}

// prepare signs the request once it can be made, and again whenever new confirmations let it last longer.
func (c *Client) prepare(s *submission) error {
	var list []message.Confirmation
	if s.collector != nil {
		c.collectAnswers(s)
		if s.collector.Void() {
			return fmt.Errorf("%w (epoch %d was not begun by step %d of this plan)", ErrSuperseded, s.members.Epoch(), s.change.Step.Index)
		}
		if list = s.collector.Best(); list == nil && !s.change.Forced {
			return nil
		}
	}
	r := submittedAs(s.change, c.cfg.Key.Public(), s.members.Epoch(), list)
	if r.Number <= s.last {
		return nil
	}
	if _, err := c.sign(&r); err != nil {
		if s.frame != nil {
			return nil // the change was sent, which an error of the signer would deny; the next round tries again
		}
		return err
	}
	s.frame, s.last = mustEncode(&message.Requests{List: []message.Request{r}}), r.Number
	clear(s.sent)
	return nil
}
