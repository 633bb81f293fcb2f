// Package founding recognizes a cluster whose genesis differs from a given one only in its feature level. That happens
// to the stored clusters of programs that build their genesis with message.NewestLevel, which was 2 in release 0.4 (spec F1).
//
// Only a replica may adopt that level, and only from its own log. An abandoned cluster may have the same name and keys,
// so all other parties are just told which level to write.
package founding

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// IDs has the cluster ids that a genesis would have at each level. The one of its own level is zero.
type IDs [message.FoundingLevel + 1]message.Digest

// Others returns the ids of a genesis at the other levels.
func Others(g message.Genesis) (ids IDs) {
	own := g.Level
	for level := range uint32(len(ids)) {
		if level != own {
			g.Level = level
			ids[level], _, _ = g.Cluster() // an invalid genesis has no id
		}
	}
	return ids
}

// Level returns the level at which the genesis has an id, and whether there is one.
func (ids IDs) Level(cluster message.Digest) (uint32, bool) {
	level := slices.Index(ids[:], cluster)
	return uint32(max(level, 0)), level >= 0 && !cluster.IsZero()
}

// Advice returns the end of an error about another cluster. It is empty unless that differs only in its level.
func (ids IDs) Advice(cluster message.Digest) string {
	level, ok := ids.Level(cluster)
	if !ok {
		return ""
	}
	return advice(level)
}

func advice(level uint32) string {
	return fmt.Sprintf("; that cluster differs only in that it was founded at feature level %d, "+
		"so if it is the right one, write Level: %[1]d in a program's genesis, or level = %[1]d in genesis.toml", level)
}

// Epochs is like message.Genesis.Epochs, but its error names the level at which the first certificate would be valid.
func Epochs(g message.Genesis, keys message.Verifier, certs []message.EpochCert) (*message.Epochs, error) {
	history, err := g.Epochs(keys, certs)
	if err == nil || len(certs) == 0 {
		return history, err
	}
	for level, id := range Others(g) {
		g.Level = uint32(level)
		if _, invalid := g.Epochs(keys, certs[:1]); invalid == nil && !id.IsZero() {
			return nil, fmt.Errorf("%w%s", err, advice(g.Level))
		}
	}
	return nil, err
}
