package main

import (
	"strings"

	"github.com/twothirds-bft/twothirds/state"
)

// Versions 0 and 1 of the auction were released with edition 0, and their blocks must keep their results. If you copy the
// auction to begin a new service, delete this file.
func init() { rules.Migrate, rules.Expire = migrateDeployed, expireDeployed }

func migrateDeployed(tx *state.Tx) error {
	switch tx.Version() {
	case 0:
		tx.RequireSignatures(strings.TrimSpace(string(tx.InitialData())))
		tx.RequireFreshNow()
		return nil
	case 1:
		return byLeader.Build(tx, "index")
	}
	return migrate(tx)
}

func expireDeployed(tx *state.Tx, name string) error {
	if name == "index" {
		return byLeader.Build(tx, name)
	}
	return expire(tx, name)
}
