package chain_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
)

var (
	pubKeyJSON    = `{"type": "tendermint/PubKeyEd25519", "value": "` + base64.StdEncoding.EncodeToString(keys[0][:]) + `"}`
	validatorJSON = `{"pub_key": ` + pubKeyJSON + `, "power": "10", "name": "first"}`
	paramsJSON    = `{
		"block": {"max_bytes": "22020096", "max_gas": "-1"},
		"evidence": {"max_age_num_blocks": "100000", "max_age_duration": "172800000000000", "max_bytes": "1048576"},
		"validator": {"pub_key_types": ["ed25519"]}, "version": {"app": "0"}, "abci": {"vote_extensions_enable_height": "0"}}`

	cometGenesis = `{
	"genesis_time": "2026-01-01T00:00:00Z",
	"chain_id": "test",
	"initial_height": "5",
	"consensus_params": ` + paramsJSON + `,
	"validators": [` + validatorJSON + `],
	"app_hash": "ABCD",
	"app_state": {"b": "<&>",  "a": 1.0}
}
`
	sdkGenesis = `{
	"app_name": "simd", "app_version": "", "genesis_time": "2026-01-01T00:00:00Z", "chain_id": "test", "initial_height": 5, "app_hash": "q80=",
	"app_state": {"b": "<&>",  "a": 1.0},
	"consensus": {"validators": [` + validatorJSON + `], "params": ` + paramsJSON + `}
}`
)

func edit(t *testing.T, text, old, edited string) string {
	require.Contains(t, text, old)
	return strings.Replace(text, old, edited, 1)
}

func parse(t *testing.T, text string) *chain.Genesis {
	g, err := chain.ParseGenesis([]byte(text))
	require.NoError(t, err, text)
	return g
}

func TestLayoutOfTheGenesisDoesNotMatter(t *testing.T) {
	want := parse(t, cometGenesis)
	theirs, err := types.GenesisDocFromJSON([]byte(cometGenesis))
	require.NoError(t, err)
	require.Equal(t, want.Doc, theirs)
	for name, text := range map[string]string{
		"BOM":           "\uFEFF" + cometGenesis,
		"CRLF":          strings.ReplaceAll(cometGenesis, "\n", "\r\n"),
		"SDK":           sdkGenesis,
		"SDK and BOM":   "\uFEFF" + sdkGenesis,
		"SDK, string":   edit(t, sdkGenesis, `"initial_height": 5`, `"initial_height": "5"`),
		"fraction":      edit(t, cometGenesis, "00:00:00Z", "00:00:00.000Z"),
		"unknown field": edit(t, cometGenesis, `"chain_id"`, `"comment": [1], "chain_id"`),
		"name":          edit(t, cometGenesis, "first", "renamed"),
		"no abci":       edit(t, cometGenesis, `, "abci": {"vote_extensions_enable_height": "0"}`, ""),
	} {
		require.Equal(t, want.Hash, parse(t, text).Hash, name)
	}
}

func TestGenesisHashCoversWhatTheApplicationIsTold(t *testing.T) {
	for old, edited := range map[string]string{`00Z`: `01Z`, `"test"`: `"best"`, `"5"`: `"6"`, `"-1"`: `"9"`, `"10"`: `"11"`, `ABCD`: `ABCE`, `1.0`: `1`, `  "a"`: "\r\n\"a\""} {
		require.NotEqual(t, parse(t, cometGenesis).Hash, parse(t, edit(t, cometGenesis, old, edited)).Hash, old)
	}
}

func TestGenesisDefaults(t *testing.T) {
	for _, rest := range []string{
		``,
		`, "initial_height": "0", "consensus_params": null, "validators": null, "app_hash": ""`,
		`, "initial_height": null, "validators": [], "app_hash": null, "app_state": null`,
		`, "initial_height": 1, "app_hash": null, "consensus": {}`,
		`, "initial_height": 0, "consensus": {"validators": null, "params": null}`,
	} {
		doc := parse(t, `{"genesis_time": "2026-01-01T00:00:00Z", "chain_id": "test"`+rest+`}`).Doc
		require.EqualValues(t, 1, doc.InitialHeight, rest)
		require.Equal(t, types.DefaultConsensusParams(), doc.ConsensusParams, rest)
		require.Empty(t, doc.Validators, rest)
		require.Empty(t, doc.AppHash, rest)
	}
}

func TestInvalidGenesis(t *testing.T) {
	for _, text := range []string{"", "[]", "name = 'test'", cometGenesis[:100], cometGenesis + "}"} {
		_, err := chain.ParseGenesis([]byte(text))
		says(t, err, "not a JSON object")
	}
	secp := `{"type": "tendermint/PubKeySecp256k1", "value": "` + strings.Repeat("AgIC", 11) + `"}`
	for _, c := range [][3]string{
		{`"genesis_time"`, `"time"`, "genesis_time is missing; set it"},
		{`"2026-01-01T00:00:00Z"`, `null`, "genesis_time is missing; set it"},
		{`"2026-01-01T00:00:00Z"`, `"today"`, "today"},
		{`00:00Z`, `00:00+02:00`, "must be UTC"},
		{`"test"`, `null`, "chain_id"},
		{pubKeyJSON, `null`, "validator 0 has no pub_key"},
		{pubKeyJSON, secp, "is of type secp256k1.*use only those"},
		{pubKeyJSON, `{"type": "tendermint/PubKeyEd25519", "value": "AAAA"}`, "has 3 bytes"},
		{pubKeyJSON, `{"type": "other/PubKey", "value": "AAAA"}`, "other/PubKey"},
		{`"10"`, `"0"`, "no voting power"},
		{`"10"`, `"-10"`, "negative: -10"},
		{`"10"`, `"9223372036854775807"`, "9223372036854775807"},
		{`"name"`, `"address": "ABCD", "name"`, "incorrect address"},
		{validatorJSON, validatorJSON + "," + validatorJSON, "duplicate"},
		{`enable_height": "0"`, `enable_height": "1"`, "vote_extensions_enable_height is 1.*set it to 0"},
		{`"22020096"`, `"0"`, "MaxBytes cannot be 0"},
	} {
		for _, text := range []string{cometGenesis, sdkGenesis} {
			_, err := chain.ParseGenesis([]byte(edit(t, text, c[0], c[1])))
			says(t, err, c[2])
		}
	}
}

func FuzzParseGenesis(f *testing.F) {
	f.Add([]byte(cometGenesis))
	f.Add([]byte(sdkGenesis))
	f.Fuzz(func(t *testing.T, text []byte) {
		if g, err := chain.ParseGenesis(text); err == nil {
			again, err := chain.NewGenesis(g.Doc)
			require.NoError(t, err)
			require.Equal(t, g.Hash, again.Hash)
		}
	})
}
