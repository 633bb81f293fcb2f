package sim

import "github.com/twothirds-bft/twothirds/pbft/message"

// This file simulates durable applications that defer their writes until the log proves them, as package state does
// (spec X7).

// defers reports whether the application of this process defers its writes.
func (h *host) defers() bool { return h.w.sc.DeferWrites && h.kept.chain != nil }

// needsCertificate reports whether a block is executed only once its certificate is durable (spec N6).
func (h *host) needsCertificate() bool { return h.durable && !h.defers() }

// store makes a state of the default application durable, as soon as it may be.
func (h *host) store(state chainApp) {
	if !h.defers() {
		h.kept.chain.saved = state
		return
	}
	h.deferred = append(h.deferred, state)
	h.proven.Want(state.seq)
	h.storeProven()
}

// storeProven makes the deferred states durable that the log proves.
func (h *host) storeProven() {
	for len(h.deferred) > 0 && h.proven.Covers(h.deferred[0].seq) {
		h.kept.chain.saved, h.deferred = h.deferred[0], h.deferred[1:]
		h.mayHaveStored(h.kept.chain.saved.seq)
	}
}

// mayHaveStored records a block that the log must show as decided at every later start.
func (h *host) mayHaveStored(seq message.Seq) { h.highestStored = max(h.highestStored, seq) }
