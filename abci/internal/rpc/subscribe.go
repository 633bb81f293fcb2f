package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/cometbft/cometbft/libs/pubsub"
	"github.com/cometbft/cometbft/libs/pubsub/query"
	"github.com/cometbft/cometbft/libs/pubsub/query/syntax"
	"github.com/cometbft/cometbft/types"
)

// A subscription beyond these limits is refused.
const (
	subscriptionsMax = 16 // of one socket
	idBytesMax       = 256
)

// subscription is a query of a socket. It is immutable.
type subscription struct {
	id    json.RawMessage
	query *query.Query
	kind  string // the tm.event that the query requires, or ""
	after int64  // the last height when it began; the feed may be behind that
	head  []byte // the start of each result, which repeats the query as the client wrote it
}

// change returns the subscriptions of a socket after a call. It may modify subs.
type change func(s *socket, ctx context.Context, c request, subs []*subscription) ([]*subscription, error)

var subscriptionRoutes = map[string]change{
	"subscribe": (*socket).subscribe, "unsubscribe": (*socket).unsubscribe, "unsubscribe_all": (*socket).unsubscribeAll,
}

// changeSubscriptions makes a call and writes its reply in one step, so that no event comes before the reply to
// subscribe, or after that to unsubscribe.
func (s *socket) changeSubscriptions(ctx context.Context, c request, apply change) {
	s.exclusively(func() {
		s.conn.awaitClient(false)
		subs, err := apply(s, ctx, c, slices.Clone(*s.subscriptions.Load()))
		if err == nil {
			s.subscriptions.Store(&subs)
			if len(subs) == 0 {
				s.feed.leave(s)
			}
		}
		if c.ID != nil {
			s.write(s.conn.respond(c, struct{}{}, err))
		}
	})
}

func parseSubscription(c request) (*subscription, error) {
	p := c.parse([]string{"query"})
	text, q := p.query()
	quoted, _ := json.Marshal(text) //nolint:errchkjson // it is a string
	sub := &subscription{id: c.ID, query: q, head: fmt.Appendf(nil, `{"query":%s,`, quoted)}
	for _, condition := range q.Syntax() {
		if condition.Tag == types.EventTypeKey && condition.Op == syntax.TEq {
			sub.kind = condition.Arg.Value()
			p.check(types.EventTypeKey, slices.Contains(eventKinds, sub.kind), "one of "+strings.Join(eventKinds, ", "))
		}
	}
	if p.err != nil {
		return nil, Errorf(codeParams, "%v", p.err)
	}
	return sub, nil
}

func (sub *subscription) same(other *subscription) bool {
	return sub.query.String() == other.query.String()
}

func (s *socket) subscribe(ctx context.Context, c request, subs []*subscription) ([]*subscription, error) {
	sub, err := parseSubscription(c)
	switch {
	case err != nil:
		return nil, err
	case c.ID == nil || len(c.ID) > idBytesMax:
		return nil, Errorf(codeRequest, "a subscription needs an id of at most %d bytes", idBytesMax)
	case slices.ContainsFunc(subs, sub.same):
		return nil, pubsub.ErrAlreadySubscribed
	case len(subs) == subscriptionsMax:
		return nil, fmt.Errorf("max_subscriptions_per_client %d reached", subscriptionsMax)
	}
	status, err := s.backend.Status(ctx)
	if err == nil && status.SyncInfo.CatchingUp { // it may be recovering, and old heights are no news; Info waits for that
		if _, err = s.backend.Info(ctx); err == nil {
			status, err = s.backend.Status(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	sub.after = status.SyncInfo.LatestBlockHeight
	s.feed.join(s, sub.after)
	return append(subs, sub), nil
}

func (*socket) unsubscribe(_ context.Context, c request, subs []*subscription) ([]*subscription, error) {
	sub, err := parseSubscription(c)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(subs, sub.same) {
		return nil, pubsub.ErrSubscriptionNotFound
	}
	return slices.DeleteFunc(subs, sub.same), nil
}

func (*socket) unsubscribeAll(_ context.Context, _ request, subs []*subscription) ([]*subscription, error) {
	if len(subs) == 0 {
		return nil, pubsub.ErrSubscriptionNotFound
	}
	return nil, nil
}

// notify writes the matching events of a height. A subscription that begins meanwhile gets none of them, and not just
// the rest.
func (s *socket) notify(p *publication) {
	var subs []*subscription
	s.exclusively(func() { subs = *s.subscriptions.Load() })
	for _, e := range p.events {
		for _, sub := range subs {
			if s.ctx.Err() == nil && p.height > sub.after && sub.matches(e) {
				s.sendEvent(sub, e)
			}
		}
	}
}

func (sub *subscription) matches(e event) bool {
	if sub.kind != "" && sub.kind != e.kind {
		return false
	}
	ok, _ := sub.query.Matches(e.attributes()) // it never fails
	return ok
}

func (s *socket) sendEvent(sub *subscription, e event) {
	text, err := e.text()
	if err != nil {
		s.end(err)
		return
	}
	s.exclusively(func() {
		if slices.Contains(*s.subscriptions.Load(), sub) {
			s.write(&Response{ID: sub.id, Result: sub.head}, text[1:])
		}
	})
}
