package engine

import (
	"github.com/twothirds-bft/twothirds/internal/base/ration"
	"github.com/twothirds-bft/twothirds/pbft/internal/sleep"
)

// pauseClient blocks the reader of a client's link after a frame, for as long as the throttle says (spec D5).
func (e *Engine) pauseClient(frameBytes int) {
	pause := e.throttle.Begin(e.Clock.Now(), frameBytes)
	for e.Err() == nil {
		term := e.term.Load() // before the throttle is asked, so that no change of view is missed
		began := e.Clock.Now()
		wait := e.throttle.Wait(began, pause)
		if wait == 0 {
			return
		}
		sleep.For(wait, e.Done(), term.ended)
		e.Measures.ClientPauses.Add(e.Clock.Now().Sub(began).Microseconds())
	}
}

func (e *Engine) supply() ration.Supply { return ration.Supply(e.node.Core().Supply()) }
