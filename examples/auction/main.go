// Command auction runs one replica of a service in which users offer lots and bid for them for an hour. It shows signed
// users, tables, deadlines and events. docs/application.md explains it.
package main

import (
	"strings"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{
	Apply: apply, Query: query, Expire: expire, Migrate: migrate, ConcurrentQueries: true,
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil }, // the events are public
}

func migrate(tx *state.Tx) error {
	tx.RequireSignatures(strings.TrimSpace(string(tx.InitialData()))) // names the deployment
	return nil
}

func main() { twothirds.Main(state.Opener(rules)) }
