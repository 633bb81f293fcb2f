package decode

import (
	jsonv2 "encoding/json/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// countOnV2 returns the errors of encoding/json/v2, which each process words at random.
type countOnV2 int

func (c *countOnV2) UnmarshalJSON(data []byte) error { return jsonv2.Unmarshal(data, (*int)(c)) }

func TestErrorOfJSONv2IsReplaced(t *testing.T) {
	var into struct{ Count countOnV2 }

	err := Strict([]byte(`{"Count": "many"}`), &into, 0)

	require.Error(t, err)
	require.NotRegexp(t, "cannot|unable to", err.Error())
}
