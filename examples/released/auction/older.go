package main

import (
	"strings"

	"github.com/twothirds-bft/twothirds/state"
)

// Versions 0 to 2 of the auction were released with older editions, and their blocks must keep their results.
func init() { rules.Migrate, rules.Expire = migrateDeployed, expireDeployed }

func migrateDeployed(tx *state.Tx) error {
	switch tx.Version() {
	case 0:
		tx.RequireSignatures(strings.TrimSpace(string(tx.InitialData())))
		tx.RequireFreshNow()
		return nil
	case 1:
		return byLeader.Build(tx, "index")
	case 2:
		tx.AdoptEdition(1)
		return nil
	}
	return migrate(tx)
}

func expireDeployed(tx *state.Tx, name string) error {
	if name == "index" {
		return byLeader.Build(tx, name)
	}
	return expire(tx, name)
}
