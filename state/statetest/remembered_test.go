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
	var settings struct{ Fee int }
	rules := state.Config{
		Migrate: func(tx *state.Tx) error { return json.Unmarshal(tx.InitialData(), &settings) },
		Apply: func(tx *state.Tx, _ pbft.Op) ([]byte, error) {
			tx.Set("paid", fmt.Append(nil, settings.Fee))
			return nil, nil
		},
	}
	pay := func(*statetest.Draw, *state.View) []byte { return []byte("pay") }

	report := failure(t, func(t testing.TB) {
		statetest.Check(t, rules, statetest.Test{Workload: pay, InitialData: `{"fee": 21}`, Runs: 1, Steps: 8})
	})

	require.Regexp(t, `(?s)^Apply depends on a variable that Migrate sets: the key "paid".*"21".*"22"`, report)
}
