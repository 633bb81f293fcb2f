// Command holds runs one replica of a service in which users hold a seat for ten minutes, and may buy it meanwhile. It
// shows initial data, operations that end users sign, deadlines, and a migration in steps. It encodes its keys
// and signatures by hand. For a new service, begin with examples/auction.
package main

import (
	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{Apply: apply, Query: query, Expire: expire, Migrate: migrate, NewestVersion: 1}

func main() { twothirds.Main(state.Opener(rules)) }
