// Command mistakes runs a replica whose rules meet each fault that edition 1 of package state corrects. It does not adopt
// that edition, so its outcomes must stay those of release 0.6.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/big"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

type account struct {
	ID      uint64
	Mail    string
	Balance int64
	Due     *time.Time
	Fee     big.Int `json:",omitzero"`
}

type renamed struct {
	ID    uint64
	Cents int64
}

var (
	accounts = table.New("accounts", func(a account) uint64 { return a.ID })
	byMail   = table.NewUnique(accounts, "mail", func(a account) string { return a.Mail }).Since(1)
	namesake = table.New("accounts", func(r renamed) uint64 { return r.ID })
)

func apply(tx *state.Tx, op pbft.Op) ([]byte, error) {
	var c struct {
		account

		Do string
	}
	if err := json.Unmarshal(op.Data, &c); err != nil {
		return nil, err
	}
	stored, _ := accounts.Get(tx, c.ID)
	switch c.Do {
	case "put":
		return nil, accounts.Put(tx, c.account)
	case "delete":
		accounts.Delete(tx, c.ID)
		return nil, nil
	case "waive":
		stored.Fee.Sub(&stored.Fee, &stored.Fee)
		return nil, accounts.Put(tx, stored)
	case "cents":
		r, _ := namesake.Get(tx, c.ID)
		return fmt.Append(nil, r.Cents), nil
	case "year":
		return fmt.Append(nil, stored.Due.Year()), nil
	}
	return fmt.Append(nil, stored.Balance, stored.Due), nil
}

func migrate(tx *state.Tx) error {
	if tx.Version() == 1 {
		return byMail.Build(tx, "index")
	}
	return nil
}

func main() {
	newest := flag.Uint("newest", 1, "the newest version of the rules")
	twothirds.Main(func(dir string) (pbft.Config, error) {
		rules := state.Config{Apply: apply, Migrate: migrate, Expire: byMail.Build, NewestVersion: uint32(*newest)}
		return state.Opener(rules)(dir)
	})
}
