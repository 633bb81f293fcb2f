package engine

import (
	"math"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// answerHealth answers FETCH-HEALTH in the goroutine that reads the client's link, so that questions cost the loop
// nothing (spec S4).
func (e *Engine) answerHealth(client transport.Peer, q *message.FetchHealth) {
	if e.Peers.AwaitConnect() && e.lastTurn.Load() != 0 { // the executor has no status before the start
		e.Peers.Tell(client, e.ownHealth(q))
	}
}

// ownHealth returns what the loop has published last. Its age exposes a loop that is stuck.
func (e *Engine) ownHealth(q *message.FetchHealth) *message.Health {
	s, x := e.Status(), e.Exec.Status()
	program := version.JoinGo(version.Get().String(), version.Go(), message.HealthProgramMax)
	h := &message.Health{
		Nonce: q.Nonce, Epoch: s.Core.Epoch, View: s.Core.View, Target: s.Core.Target, Decided: s.Core.Decided.Seq, Executed: x.Executed,
		Margin: s.Core.Margin, Condition: uint8(s.Core.Condition), Learner: e.Core.Learner, Newcomer: s.newcomer,
		AgeMillis: millis(e.Delays().Loop), BusyMillis: millis(x.Busy),
		Program: program, Level: s.Level.Current, LevelSupported: s.Level.Supported,
		Application: x.Versions.Played, ApplicationSupported: x.Versions.Offered,
	}
	if d := e.Snapshots.Status().Download; d != nil {
		h.Condition, h.Downloaded, h.DownloadSize = uint8(core.AwaitsSnapshot), d.Bytes, d.Of
	}
	if q.Problems {
		h.Problems = e.Measures.CurrentProblems().Bits()
		members := e.Validator().Epochs().Through(h.Epoch).Members() // the durable history may still end before that epoch
		for _, id := range s.Avoided {
			h.Avoided.Add(members.Index(id))
		}
	}
	if q.Mute {
		h.Mute = s.Core.Mute
	}
	if q.Waits {
		h.Waits = e.Measures.Waits.Load()
	}
	if e.Err() != nil {
		h.Condition = uint8(core.Stopped)
	}
	return h
}

func millis(d clock.Duration) uint32 { return uint32(min(max(d.Milliseconds(), 0), math.MaxUint32)) }
