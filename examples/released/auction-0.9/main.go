// Command auction-0.9 is the auction of releases 0.8 and 0.9, and opens their data. Its rules are a copy, because they must
// not follow changes of the example. For a new service, begin with examples/auction.
package main

import (
	"strings"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{
	Apply: apply, Query: query, Expire: expire, Migrate: migrate,
	AdmitWatcher: func(*state.View, message.PublicKey) error { return nil }, // the events are public
}

func migrate(tx *state.Tx) error {
	tx.AdoptEdition(2)
	tx.RequireSignatures(strings.TrimSpace(string(tx.InitialData()))) // names the deployment
	tx.RequireFreshNow()
	return nil
}

func main() { twothirds.Main(state.Opener(rules)) }
