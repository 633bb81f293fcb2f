package harness

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestBuildKeepsTheUsersTags(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	saved := filepath.Join(dir, "env") // as `go env -w` writes it
	require.NoError(t, os.WriteFile(saved, []byte("GOFLAGS=-tags=saved\n"), 0o600))
	t.Setenv("GOENV", saved)
	for flags, want := range map[string]string{
		"":                           "saved,",
		"-trimpath":                  "",
		"-tags=a,b":                  "a,b,",
		"--tags=a":                   "a,",
		`"-tags=a b"`:                "a,b,",
		"-tags='a'":                  "a,",
		"-tags=a -trimpath --tags=b": "b,",
		"-tags=a -tags=":             "",
		"'-ldflags=-s -tags=a'":      "",
	} {
		t.Setenv("GOFLAGS", flags)
		got, err := buildTags(t.Context(), dir)
		require.NoError(t, err, flags)
		require.Equal(t, want+adversaryTag, got, flags)
	}

	t.Setenv("GOFLAGS", "'-tags=a")
	_, err := buildTags(t.Context(), dir)
	require.ErrorContains(t, err, "GOFLAGS")
}
