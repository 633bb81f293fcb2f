// Command auction runs one replica of a service in which users offer lots and bid for them for an hour. It shows signed
// users, tables, deadlines and a second version. docs/application.md explains it.
package main

import (
	"strings"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/state"
)

var rules = state.Config{Apply: apply, Query: query, Expire: expire, Migrate: migrate, NewestVersion: 1}

func migrate(tx *state.Tx) error {
	switch tx.Version() {
	case 0:
		tx.RequireSignatures(strings.TrimSpace(string(tx.InitialData()))) // names the deployment
		tx.RequireFreshNow()
	case 1:
		return byLeader.Build(tx, "index")
	}
	return nil
}

func main() { twothirds.Main(state.Opener(rules)) }
