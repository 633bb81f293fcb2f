package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Readiness says whether a member can take part in a change of members (spec G14). It rests on what the member says
// about itself, which a faulty member can make up.
type Readiness struct {
	Member   message.Member
	Ready    bool
	Why      string        // why it is not ready; empty if it is
	Answered bool          // the following fields are set
	Executed message.Seq   // the last block that it has executed
	Level    uint32        // its feature level
	Epoch    message.Epoch // the newest epoch that it knows
	Learner  bool          // it has lost its votes
}

// Readiness asks the current members whether they are ready for a change, and returns their answers in order of ids. It
// waits about four times Config.RetryMin for those that are silent or not ready. It fails only if ctx ends first, or if
// the client is closed.
func (c *Client) Readiness(ctx context.Context) ([]Readiness, error) {
	s, err := c.survey(ctx, func(s *survey) bool {
		return !slices.ContainsFunc(s.readiness(), func(r Readiness) bool { return !r.Ready })
	})
	if err != nil {
		return nil, err
	}
	return s.readiness(), nil
}

// survey holds the latest answer of each peer to FETCH-EPOCH.
type survey struct {
	answers map[transport.Peer]message.EpochStatus
	first   map[transport.Peer]message.Seq // the executed block in each peer's first answer

	// These are set only in the copies that are evaluated.
	history *message.Epochs
	links   map[transport.Peer]transport.Link
	window  message.Seq // how far a ready member may be behind
}

func newSurvey() *survey {
	return &survey{answers: make(map[transport.Peer]message.EpochStatus), first: make(map[transport.Peer]message.Seq)}
}

func (s *survey) add(peer transport.Peer, m message.EpochStatus) {
	if len(s.answers) >= peersMax {
		return
	}
	if _, known := s.answers[peer]; !known {
		s.first[peer] = m.Executed
	}
	m.Cert = nil
	s.answers[peer] = m
}

const (
	// surveyPause is the first delay before a survey asks again. It doubles each time, up to Config.RetryMin.
	surveyPause = 10 * time.Millisecond
	// surveyPatience is how long a survey waits for a further peer or epoch, in units of Config.RetryMin. It waits
	// twice as long for the first, because the links may have to come up.
	surveyPatience = 4
)

// survey asks all peers about their epochs, again and again, until the answers are enough or no further peer answers.
// It returns the answers even with an error.
func (c *Client) survey(ctx context.Context, enough func(*survey) bool) (*survey, error) {
	live := newSurvey()
	c.mu.Lock()
	c.epochs.surveys = append(c.epochs.surveys, live)
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.epochs.surveys = slices.DeleteFunc(c.epochs.surveys, func(s *survey) bool { return s == live })
	}()
	patience, pause, now := surveyPatience*c.cfg.RetryMin, surveyPause, c.clock.Now()
	last, ask, end := &survey{history: c.history.Load()}, now, now.Add(2*patience)
	for {
		s := &survey{links: c.links(), window: 2 * c.cfg.Genesis.Interval}
		c.mu.Lock()
		s.answers = maps.Clone(live.answers)
		s.first = maps.Clone(live.first)
		s.history = c.history.Load()
		news := c.epochs.news
		c.mu.Unlock()
		now = c.clock.Now()
		if len(s.answers) > len(last.answers) || s.history != last.history {
			end = now.Add(patience)
		}
		last = s
		if enough(s) || !now.Before(end) {
			return s, nil
		}
		if !now.Before(ask) {
			c.askAll(s.history.Members())
			ask, pause = now.Add(pause), min(2*pause, c.cfg.RetryMin)
		}
		if err := c.sleep(ctx, news, min(ask.Sub(now), end.Sub(now))); err != nil {
			return s, err
		}
	}
}

// sleep waits for news, at most for d. It fails if ctx ends or the client is closed.
func (c *Client) sleep(ctx context.Context, news <-chan struct{}, d time.Duration) error {
	bounded, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case <-news:
	case <-bounded.Done():
	case <-c.closing:
		return ErrClosed
	}
	return ctx.Err()
}

// power returns the voting power of the members whose answers satisfy a condition.
func (s *survey) power(holds func(message.EpochStatus) bool) uint64 {
	return s.powerIn(s.history.Members(), holds)
}

func (s *survey) powerIn(members *message.Members, holds func(message.EpochStatus) bool) (power uint64) {
	for i := range members.Len() {
		if a, ok := s.answers[members.At(i).Key]; ok && holds(a) {
			power += members.At(i).Power
		}
	}
	return power
}

// confirmed reports whether a quorum knows no later epoch.
func (s *survey) confirmed() bool {
	return s.power(func(a message.EpochStatus) bool { return a.Epoch <= s.history.Epoch() }) >= s.history.Members().Quorums().Quorum()
}

// norm returns what members are compared with: the highest block that f+1 had executed when they first answered, which faulty
// members cannot inflate, and the recovery generation that has the most power. Later answers do not raise the block. That of a
// distant member is older than the others by a round trip, in which a busy cluster decides many short intervals.
func (s *survey) norm() (executed message.Seq, again uint64) {
	members := s.history.Members()
	most := uint64(0)
	for peer, a := range s.answers {
		reached := uint64(0)
		for _, m := range members.List() {
			if s.first[m.Key] >= s.first[peer] {
				reached += m.Power
			}
		}
		if reached >= members.Quorums().Weak() {
			executed = max(executed, s.first[peer])
		}
		power := s.power(func(b message.EpochStatus) bool { return b.Again == a.Again })
		if cmp.Or(cmp.Compare(power, most), cmp.Compare(a.Again, again)) > 0 {
			most, again = power, a.Again
		}
	}
	return executed, again
}

// readiness judges each member (spec G14).
func (s *survey) readiness() (list []Readiness) {
	executed, again := s.norm()
	for _, m := range s.history.Members().List() {
		a, answered := s.answers[m.Key]
		r := Readiness{Member: m, Answered: answered, Executed: a.Executed, Level: a.Level, Epoch: a.Epoch, Learner: a.Learner}
		switch down := disconnected(s.links, m.Key); {
		case !answered && down != "":
			r.Why = "is not connected: " + down
		case !answered:
			r.Why = "does not answer: it may be down or overloaded"
		case a.Epoch != s.history.Epoch():
			r.Why = fmt.Sprintf("is in epoch %d, not %d", a.Epoch, s.history.Epoch())
		case a.Learner:
			r.Why = "is a learner, which never votes again: replace it"
		case a.Fixed:
			r.Why = "has a transport without SetMembers"
		case a.Newcomer:
			r.Why = "has a new log and has not heard from a quorum yet: if this lasts, check its links to the other members"
		case a.Again != again:
			r.Why = fmt.Sprintf("has recovery generation %d, but the others have %d: restart it with the same value of Again", a.Again, again)
		case executed > a.Executed && executed-a.Executed > s.window:
			r.Why = fmt.Sprintf("is %d blocks behind: wait until it has caught up", executed-a.Executed)
		default:
			r.Ready = true
		}
		list = append(list, r)
	}
	return list
}
