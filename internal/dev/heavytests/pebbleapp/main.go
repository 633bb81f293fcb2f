// Command pebbleapp is a replica of package registry on Pebble, for tests with real processes. ops.txt and queries.txt
// are a workload for it. The environment variable PEBBLEAPP_BUG plants a mistake:
//
//	separate-writes  a block's effects and its number are stored in two writes, so a crash can apply it twice
//	host-clock       counters start again in each second of the host's clock
package main

import (
	"fmt"
	"os"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/dev/heavytests/registry"
	"github.com/twothirds-bft/twothirds/pbft"
)

func main() { twothirds.Main(open) }

func open(dir string) (pbft.Config, error) {
	bug := registry.Bug(os.Getenv("PEBBLEAPP_BUG"))
	if bug != "" && bug != registry.SeparateWrites && bug != registry.HostClock {
		return pbft.Config{}, fmt.Errorf("PEBBLEAPP_BUG=%s: expected %s or %s", bug, registry.SeparateWrites, registry.HostClock)
	}
	db, err := registry.OpenPebble(dir)
	if err != nil {
		return pbft.Config{}, err
	}
	app, err := registry.Open(db, bug)
	return pbft.Config{Application: app}, err
}
