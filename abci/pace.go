package abci

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

const (
	// year is the one from which the Cosmos SDK derives its default blocks_per_year.
	year = 8766 * time.Hour
	// sdkInterval is CometBFT's default timeout_commit.
	sdkInterval = time.Second
	// derivedIntervalMax keeps a genesis that was written for a test from all but stopping a chain.
	derivedIntervalMax = time.Minute
)

// minInterval returns the least time between heights for a chain with this app_state. The Cosmos SDK uses heights as a
// clock: it mints a fixed share of the yearly inflation at each, and schedules upgrades by them. The interval only delays
// this validator's proposals, so it is no part of the replicated rules.
func (cfg *Config) minInterval(appState json.RawMessage) (time.Duration, error) {
	if cfg.MinInterval != 0 {
		return max(cfg.MinInterval, 0), nil
	}
	var modules struct {
		Auth, Bank *struct{}
		Mint       struct {
			Params struct {
				BlocksPerYear json.Number `json:"blocks_per_year"`
			}
		}
	}
	_ = json.Unmarshal(appState, &modules) // the state of another application may have any form
	blocks, _ := modules.Mint.Params.BlocksPerYear.Int64()
	if blocks <= 0 {
		if modules.Auth != nil && modules.Bank != nil {
			return sdkInterval, nil
		}
		return 0, nil
	}
	interval := year / time.Duration(blocks)
	if interval > derivedIntervalMax {
		return 0, fmt.Errorf("%w: blocks_per_year in %s is %d, so the chain mints more than its inflation unless a height takes %v; "+
			"correct it, or give all validators the same --min-interval (Config.MinInterval)", pbft.ErrConfig, cfg.GenesisFile, blocks, interval)
	}
	return interval, nil
}
