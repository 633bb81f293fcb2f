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

// neighbours returns the geneses of other clusters in the directory of a genesis. The cluster from which this one was
// restored is none of them, because it runs no more.
func neighbours(genesisFile string, g *message.Genesis) (others []message.Genesis) {
	cluster, _, _ := g.Cluster()
	for _, path := range filesBeside(genesisFile, ".toml") {
		other, _, err := Read(path, nil, nil)
		id, _, _ := other.Cluster()
		if err == nil && id != cluster && (g.Origin == nil || id != g.Origin.Cluster) {
			others = append(others, other)
		}
	}
	return others
}

// filesBeside returns the regular files in the directory of a genesis whose names have a suffix.
func filesBeside(genesisFile, suffix string) (paths []string) {
	dir := filepath.Dir(genesisFile)
	entries, _ := os.ReadDir(dir) // then only the files with known names are found
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if strings.HasSuffix(path, suffix) && configfile.CheckRegular(path) == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

// Exists reports whether there is, or may be, a file at a path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return !os.IsNotExist(err)
}
