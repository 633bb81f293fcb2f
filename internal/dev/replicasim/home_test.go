package replicasim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

const reachHome = "(client with a home replica)"

// homeOf returns the key of the founder that a client trusts (spec H5), or zero if that founder's results may be wrong.
func (c *cluster) homeOf(client int) message.PublicKey {
	cfg := &c.config
	id := int((cfg.Seed + uint64(client)) % uint64(cfg.Replicas))
	if !cfg.Homes || cfg.Lossy || slices.Contains(cfg.Byzantine, id) || slices.Contains(cfg.Wrong, id) {
		return message.PublicKey{}
	}
	c.reach(reachHome)
	return c.genesis.Members[id].Key
}
