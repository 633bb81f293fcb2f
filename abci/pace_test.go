package abci

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
)

func TestMinInterval(t *testing.T) {
	const sdk = `{"auth": {"accounts": []}, "bank": {}, "mint": {"params": {"blocks_per_year": "6311520"}}}`
	for name, test := range map[string]struct {
		appState    string
		given, want time.Duration
	}{
		"the SDK's default":    {appState: sdk, want: 5 * time.Second},
		"a number":             {appState: `{"mint": {"params": {"blocks_per_year": 63115200}}}`, want: 500 * time.Millisecond},
		"the SDK without mint": {appState: `{"auth": {}, "bank": {}}`, want: time.Second},
		"the operator's value": {appState: sdk, given: 2 * time.Second, want: 2 * time.Second},
		"turned off":           {appState: sdk, given: -1},
		"another application":  {appState: `{"ann": 20, "bank": 5, "mint": 0}`},
		"no state":             {},
	} {
		cfg := Config{MinInterval: test.given}
		got, err := cfg.minInterval([]byte(test.appState))
		require.NoError(t, err, name)
		require.Equal(t, test.want, got, name)
	}

	_, err := new(Config).minInterval([]byte(`{"mint": {"params": {"blocks_per_year": "100"}}}`))
	require.ErrorIs(t, err, pbft.ErrConfig)
	require.ErrorContains(t, err, "--min-interval")
}
