package engine

import (
	"fmt"
	"runtime/debug"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// admit removes the requests that the application rejects from a client's message, and tells the client (spec X2). It
// reports whether any request is left. The message must not have been given to the loop yet.
func (e *Engine) admit(m *message.Requests) (left bool) {
	if !e.Peers.AwaitConnect() {
		return false
	}
	inApplication := true
	defer func() {
		switch p := recover(); {
		case inApplication: // p is nil after runtime.Goexit
			err := fmt.Errorf("%w: AdmitClient did not return: %v (%s)", life.ErrApplication, p, panics.Site())
			e.Stop(remedy.Mark(err, remedy.Symptom{Kind: remedy.BrokenContract}))
			e.Log.Error("the application panicked", "panic", p, "stack", string(debug.Stack()))
		case p != nil:
			e.Stop(life.InternalError(p))
		}
	}()
	var rejections *peers.Replies
	e.Exec.App.Admit(m, func(q *message.Request, reply message.Reply) {
		inApplication = false
		if rejections == nil {
			rejections = e.Peers.NewReplies()
		}
		e.Measures.Rejections[measure.RejectedByApplication].Add(1)
		rejections.Add(q, reply, 0)
		inApplication = true
	})
	inApplication = false
	if rejections != nil {
		rejections.Flush()
	}
	return len(m.List) > 0
}
