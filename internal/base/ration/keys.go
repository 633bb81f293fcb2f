package ration

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// established reports whether a key is known and its probation is over.
func (r *Rations) established(now clock.Instant, key message.PublicKey) bool {
	end, ok := r.lookUp(key)
	return ok && !now.Before(end)
}

// lookUp returns the end of a key's probation, and keeps the key from being forgotten.
func (r *Rations) lookUp(key message.PublicKey) (end clock.Instant, ok bool) {
	if end, ok = r.keys[key]; ok {
		return end, true
	}
	if end, ok = r.oldKeys[key]; ok {
		r.remember(key, end)
	}
	return end, ok
}

func (r *Rations) remember(key message.PublicKey, end clock.Instant) {
	if len(r.keys) >= keysMax {
		r.keys, r.oldKeys = make(map[message.PublicKey]clock.Instant), r.keys
	}
	r.keys[key] = end
}

// beginProbation remembers a new key and returns when it will be established. The probation is short if the client is
// the only new one, or if no established client is active, as at the start of a cluster.
func (r *Rations) beginProbation(now clock.Instant, key message.PublicKey) clock.Instant {
	const others = int(probationMax/probationStep) - 1
	end := now.Add(probationStep)
	if r.active() {
		r.probations = slices.DeleteFunc(r.probations, func(t clock.Instant) bool { return !now.Before(t) })
		end = end.Add(clock.Duration(len(r.probations)) * probationStep)
		if r.probations = append(r.probations, end); len(r.probations) > others {
			r.probations = slices.Delete(r.probations, 0, 1)
		}
	}
	r.remember(key, end)
	return end
}
