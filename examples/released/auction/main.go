// Command auction opens the data of the auction of releases 0.6 and 0.7, and then adopts edition 2 in version 3.
// docs/editions.md explains that migration. For a new service, begin with examples/auction.
package main

import (
	"strings"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{
	Apply: apply, Query: query, Expire: expire, Migrate: migrate,
	Indexes: []state.Index{byLeader, byOpened}, NewestVersion: 3,
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil }, // the events are public
}

func migrate(tx *state.Tx) error {
	tx.AdoptEdition(2)
	if tx.Version() == 0 {
		tx.RequireSignatures(strings.TrimSpace(string(tx.InitialData()))) // names the deployment
		tx.RequireFreshNow()
	}
	return nil
}

func main() { twothirds.Main(state.Opener(rules)) }
