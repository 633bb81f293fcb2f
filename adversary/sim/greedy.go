package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the floods that put much work into few messages.

// greedyCount is the most operations or queries in one message of such a flood.
const greedyCount = 32

// greedyList returns as many copies of an operation or query as a message takes.
func (w *World) greedyList(item []byte) [][]byte {
	fit := (w.validator.Limits().OpBytes - message.BundleSize(nil)) / (4 + len(item))
	return slices.Repeat([][]byte{item}, max(min(fit, greedyCount), 1))
}

// onGreedyRead queues the READ of a flood, whose answer goes nowhere.
func (h *host) onGreedyRead(key message.PublicKey, id uint64) {
	if h.core == nil || h.w.now.Before(h.pausedTo) {
		return
	}
	m := &message.Read{Cluster: h.validator.Cluster(), Epoch: h.epoch(), ID: id, Queries: h.w.greedyList(wideMask)}
	if h.takeRead(key, m) {
		h.serveReads()
	}
}

// greed adds a flood of bundles, or a greedy reader if the clients read too. It has one key, so that it exceeds its share.
func (g *gen) greed() {
	g.crowd()
	f := &g.s.Floods[len(g.s.Floods)-1]
	f.Kind, f.Keys, f.Bytes = FloodBundles, 1, 0
	f.Every *= 4 // it must outlast the opening of its session
	f.To = f.From + 40*f.Every
	if g.s.Reads {
		f.Kind = oneOf(g.src, "greed", FloodBundles, FloodQueries, FloodReads)
	}
}
