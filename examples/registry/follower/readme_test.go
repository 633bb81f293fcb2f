//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/guidetest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// This test is in the follower's module because the commands build SQLite.
func TestRegistryReadme(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	for _, tool := range []string{"bash", "curl", "jq", "npm", "sqlite3"} {
		if _, err := exec.LookPath(tool); err != nil && os.Getenv("CI") == "" {
			t.Skipf("%s is not installed", tool)
		}
	}
	page, err := os.ReadFile("../README.md")
	require.NoError(t, err)
	repo, err := filepath.Abs("../../..")
	require.NoError(t, err)
	guidetest.Follow(t, page, nil, "repo="+repo)
}
