package engine

import (
	"bytes"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Limits of the certifier. A client whose question is dropped asks again.
const (
	certifyClientsMax   = 1024 // further clients are ignored
	certifyQuestionsMax = 256  // of one client; the oldest makes room
	certifyFairEvery    = 5    // see choose

	certifyFresh = clock.Second      // for so long, the client of a question probably still waits
	certifyStale = 10 * clock.Second // a client that waits has repeated its question by then
)

// certifier queues the CERTIFY messages that need an external signer, so that they do not wait unseen in the clients'
// connections, ahead of their requests. A client does not say when it gives up, so recent questions go first (spec D4).
type certifier struct {
	*life.Life

	mu     sync.Mutex
	cond   *sync.Cond
	turns  []*certifyClient // the one that has waited longest first
	served uint64
}

type certifyClient struct {
	key       transport.Peer
	questions []certifyQuestion // never empty; the newest last
}

type certifyQuestion struct {
	message.Certify
	asked clock.Instant
}

func (c *certifyClient) newest() certifyQuestion { return c.questions[len(c.questions)-1] }

func newCertifier(l *life.Life) *certifier {
	s := &certifier{Life: l}
	s.cond = l.NewCond(&s.mu)
	return s
}

// put queues a question, in place of an earlier copy.
func (s *certifier) put(client transport.Peer, q *message.Certify) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.turns, func(c *certifyClient) bool { return c.key == client })
	if i < 0 {
		if i = len(s.turns); i == certifyClientsMax {
			return
		}
		s.turns = append(s.turns, &certifyClient{key: client})
	}
	list := slices.DeleteFunc(s.turns[i].questions, func(old certifyQuestion) bool { return old.Certify == *q })
	list = append(list, certifyQuestion{*q, s.Clock.Now()})
	s.turns[i].questions = list[max(0, len(list)-certifyQuestionsMax):]
	s.cond.Signal()
}

// next waits for a question, and returns nil if the replica stops. It takes the newest question of a client.
func (s *certifier) next() (transport.Peer, *message.Certify) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; s.Err() == nil; s.cond.Wait() {
		now := s.Clock.Now()
		s.turns = slices.DeleteFunc(s.turns, func(c *certifyClient) bool { return now.Sub(c.newest().asked) > certifyStale })
		if len(s.turns) == 0 {
			continue
		}
		i := s.choose(now)
		c, q := s.turns[i], s.turns[i].newest()
		s.turns = slices.Delete(s.turns, i, i+1)
		if c.questions = c.questions[:len(c.questions)-1]; len(c.questions) > 0 {
			s.turns = append(s.turns, c)
		}
		return c.key, &q.Certify
	}
	return transport.Peer{}, nil
}

// choose returns the index of a client with a fresh question, or else 0. A proof needs the signatures of several
// replicas, whose queues drift apart under overload, so the lowest digest usually wins, on which they agree. Clients
// can choose their digests, so every certifyFairEvery-th turn goes to the one that has waited longest.
func (s *certifier) choose(now clock.Instant) int {
	s.served++
	best, lowest := -1, message.Digest{}
	for i, c := range s.turns {
		switch q := c.newest(); {
		case now.Sub(q.asked) >= certifyFresh: // it keeps its place until it asks again
		case s.served%certifyFairEvery == 0:
			return i
		case best < 0 || bytes.Compare(q.Request[:], lowest[:]) < 0:
			best, lowest = i, q.Request
		}
	}
	return max(best, 0)
}
