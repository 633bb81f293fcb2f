package statetest_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func TestVariableOfMigrateIsFound(t *testing.T) {
	var settings struct{ Fee any }
	rules := state.Config{
		NewestVersion: 1,
		Migrate: func(tx *state.Tx) error {
			tx.AdoptEdition(1)
			if tx.Version() == 0 {
				return nil
			}
			return json.Unmarshal(tx.InitialData(), &settings)
		},
		Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			if tx.Version() == 1 {
				tx.Set("paid", fmt.Append(nil, settings.Fee))
			}
			return nil, nil
		},
	}
	pay := func(*statetest.Draw, *state.View) []byte { return []byte("pay") }

	for fee, other := range map[string]string{"21": "22", "true": "false"} {
		report := failure(t, func(t testing.TB) {
			statetest.Check(t, rules, statetest.Test{Workload: pay, InitialData: `{"fee": ` + fee + `}`, Runs: 1, Steps: 8})
		})

		require.Regexp(t, `(?s)^Apply depends on a variable that Migrate sets: the key "paid".*"`+fee+`".*"`+other+`"`, report)
	}
}
