package report

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile/configtest"
)

func TestResultWrittenAgain(t *testing.T) {
	b, err := json.MarshalIndent(measured(4, 1, 10), "", "  ")
	require.NoError(t, err)
	configtest.JSON(t, string(b), func(text []byte) (any, error) {
		dir := t.TempDir()
		save(t, dir, "a", text)
		return Read(dir)
	})
}
