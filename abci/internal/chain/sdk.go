package chain

import (
	"encoding/json"
	"fmt"
	"strconv"
)

// fromSDK rewrites a genesis file of the Cosmos SDK as CometBFT's, and returns any other JSON object as it is. The SDK
// writes the initial height as a number, and puts the validators and the parameters under "consensus".
func fromSDK(text []byte) ([]byte, error) {
	var file struct {
		Time          json.RawMessage `json:"genesis_time"`
		ChainID       json.RawMessage `json:"chain_id"`
		InitialHeight json.RawMessage `json:"initial_height"`
		AppState      json.RawMessage `json:"app_state"`
		AppHash       json.RawMessage `json:"app_hash"`
		Consensus     *struct {
			Validators json.RawMessage `json:"validators"`
			Params     json.RawMessage `json:"params"`
		} `json:"consensus"`
	}
	if err := json.Unmarshal(text, &file); err != nil {
		return nil, fmt.Errorf("not a JSON object: %w", err)
	}
	if file.Consensus == nil {
		return text, nil
	}
	if n, err := strconv.ParseInt(string(file.InitialHeight), 10, 64); err == nil {
		file.InitialHeight = fmt.Appendf(nil, `"%d"`, n)
	}
	if hash := []byte(nil); json.Unmarshal(file.AppHash, &hash) == nil { // base64 there, and hex here
		file.AppHash = fmt.Appendf(nil, `"%X"`, hash)
	}
	// The fields are joined by hand, because an encoder would change the white space in the application's state.
	out := []byte(`{"":0`)
	for _, field := range []struct {
		name  string
		value json.RawMessage
	}{
		{"genesis_time", file.Time}, {"chain_id", file.ChainID}, {"initial_height", file.InitialHeight}, {"app_state", file.AppState},
		{"app_hash", file.AppHash}, {"validators", file.Consensus.Validators}, {"consensus_params", file.Consensus.Params},
	} {
		if field.value != nil {
			out = fmt.Appendf(out, ",%q:%s", field.name, field.value)
		}
	}
	return append(out, '}'), nil
}
