package signed_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/state/signed"
)

// readVectors reads a file that the TypeScript package reads too.
func readVectors(t *testing.T, name string, into any) {
	text, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, into))
	require.NotEmpty(t, into)
}

func TestOutcomeVectors(t *testing.T) {
	var vectors struct {
		Envelope []byte
		Results  []struct {
			Name          string
			Result, Value []byte
			Status        signed.Status // empty if the result is invalid
			Lost          bool
			Block         uint64 `json:",string"`
		}
	}
	readVectors(t, "outcomes.json", &vectors)
	for _, v := range vectors.Results {
		o, err := signed.DecodeOutcome(vectors.Envelope, v.Result)

		require.Equal(t, v.Status == "", err != nil, v.Name)
		require.Equal(t, []any{v.Status, string(v.Value), v.Lost, v.Block}, []any{o.Status, string(o.Value), o.Lost, o.Block}, v.Name)
	}
}

func TestOnlyARefusalCanReportAUsedNonce(t *testing.T) {
	_, err := signed.DecodeOutcome(nil, []byte("="+signed.ErrNonce))

	require.ErrorContains(t, err, "not a result of this envelope")
}

func TestQueryVectors(t *testing.T) {
	var vectors []struct {
		Deployment     string
		Expires        int64 `json:",string"`
		Payload, Query []byte
	}
	readVectors(t, "queries.json", &vectors)
	for _, v := range vectors {
		query, err := signed.SignQuery(key(t), v.Deployment, time.Unix(v.Expires, 0), v.Payload)

		require.NoError(t, err)
		require.Equal(t, string(v.Query), string(query))
	}
}

func FuzzDecodeOutcome(f *testing.F) {
	f.Add("succeeded 12 a b")
	f.Fuzz(func(t *testing.T, reply string) {
		o, err := signed.DecodeOutcome(nil, fmt.Appendf(nil, "=%x %s", sha256.Sum256(nil), reply))
		if err == nil {
			lost := fmt.Sprint(o.Status, " ", o.Block)
			require.Contains(t, []string{string(o.Status), lost, lost + " " + string(o.Value)}, reply)
		}
	})
}
