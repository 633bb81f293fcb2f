package sim

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Flip is a bit flip in the memory of an application. Every block that the replica executes from time At on has a wrong
// state digest and wrong results, until the process restarts. The replica is otherwise correct. When it sees a stable
// checkpoint that differs from its own state, it must stop permanently (spec C2), and the others must continue without
// it.
type Flip struct {
	Replica int            `toml:"replica"`
	At      clock.Duration `toml:"at"`
	Result  bool           `toml:"result,omitempty,omitzero"` // only the results of the next block with operations are wrong, and the state stays right (spec C9)
}

// flipDueBit injects a Flip of a block's results, or one of the state, if that is due.
func (h *host) flipDueBit(seq message.Seq, result bool) {
	for i, f := range h.flips {
		if h.w.elapsed() >= f.At && f.Result == result {
			h.flips = append(h.flips[:i:i], h.flips[i+1:]...)
			h.diverged = true
			h.app.wrongFrom, h.app.wrongOnce = seq, f.Result
			h.reportFault(stateDiffers)
			return
		}
	}
}

// stateDigest returns the application's digest after the last block, corrupted if a bit has flipped.
func (x *executor) stateDigest() message.Digest {
	d := x.digest()
	if x.wrongFrom > 0 && !x.wrongOnce {
		d[0] ^= 1
	}
	return d
}

// withFlip corrupts the results of the last block if a bit has flipped.
func (x *executor) withFlip(list [][]byte) [][]byte {
	if x.wrongFrom > 0 && (!x.wrongOnce || x.wrongFrom == x.seq+1) {
		for i := range list {
			list[i] = append([]byte{1}, list[i]...)
		}
	}
	return list
}

// onFault ends a process whose core has halted. A correct replica may halt only because its state has diverged.
func (h *host) onFault(why error) {
	var diverged *core.DivergedError
	switch {
	case h.stoppedByMistake(why), h.faulty:
	case h.diverged && errors.As(why, &diverged):
		h.stop(divergedStopped)
	default:
		h.w.fail("halt", fmt.Sprintf("replica %d: %v", h.at, why))
	}
}

// checkDiverged checks that a replica with a corrupted state does not accept a stable checkpoint for a block that it
// has executed (I8).
func (h *host) checkDiverged(o *core.Output) {
	for i := range o.Persist {
		m, ok := o.Persist[i].Message.(*message.CheckpointCert)
		if !ok {
			continue
		}
		if h.app.wrongFrom > 0 && h.app.wrongFrom <= m.Seq && h.core.Status().Applied >= m.Seq && m.Again() >= h.fix.again {
			h.w.fail("I8", fmt.Sprintf("replica %d continues past the stable checkpoint %v, although its own state differs", h.at, m.Point()))
		}
	}
}

// flip flips a bit of a replica's state or, if checkpoints cover results, of one block's results. That replica may then
// miss some checkpoints, so that a later one has to show the difference.
func (g *gen) flip(r int) {
	compared := g.s.Levels.First > 0 && len(g.s.Mistakes) == 0 // a fixed replica ignores earlier checkpoints (spec C6)
	f := Flip{Replica: r, At: g.time(), Result: compared && chance(g.src, "result", 60)}
	if f.Result {
		f.At /= 4
	}
	if f.Result && !g.barred["mute"] {
		g.s.Rules = append(g.s.Rules, Rule{Do: Drop, To: []int{r}, Kinds: []string{message.KindCheckpoint.String()}, Percent: 50})
	}
	g.s.Flips = append(g.s.Flips, f)
}
