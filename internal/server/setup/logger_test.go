package setup

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLoggerFollowsTheFileUnlessTheProgramHasOne(t *testing.T) {
	var n Node
	require.Nil(t, n.logger(nil), "slog.Default stays in effect")
	n.Settings.LogFormat, n.Settings.LogLevel = "json", "WARN"
	log := n.logger(nil)
	require.IsType(t, &slog.JSONHandler{}, log.Handler())
	require.False(t, log.Enabled(t.Context(), slog.LevelInfo))
	require.True(t, log.Enabled(t.Context(), slog.LevelWarn))
	own := slog.New(slog.DiscardHandler)
	require.Same(t, own, n.logger(own))
}

func TestCorrectionsFallBackFromADirectoryThatCannotBeWritten(t *testing.T) {
	dir := t.TempDir()
	_, err := io.WriteString(&lateFile{"corrections-1.txt", filepath.Join(dir, "missing"), dir}, "line\n")
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(dir, "corrections-1.txt"))
	require.NoError(t, err)
	require.Equal(t, "line\n", string(text))
}
