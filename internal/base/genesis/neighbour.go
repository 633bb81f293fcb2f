package genesis

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Beside returns the two paths that a file such as epochs.toml can have beside a genesis. Every genesis in the directory
// finds the shared one. Only this genesis finds its own, which for staging.toml is staging.epochs.toml (ADR 143).
func Beside(genesisFile, name string) (shared, own string) {
	return filepath.Join(filepath.Dir(genesisFile), name), strings.TrimSuffix(genesisFile, ".toml") + "." + name
}

// Neighbours returns the geneses of other clusters in the directory of a genesis.
func Neighbours(genesisFile string, g *message.Genesis) (others []message.Genesis) {
	cluster, _, _ := g.Cluster()
	dir := filepath.Dir(genesisFile)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if filepath.Ext(path) != ".toml" || configfile.CheckRegular(path) != nil {
			continue
		}
		other, _, err := Read(path, nil, nil)
		if id, _, _ := other.Cluster(); err == nil && id != cluster {
			others = append(others, other)
		}
	}
	return others
}

// Exists reports whether there is, or may be, a file at a path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return !os.IsNotExist(err)
}
