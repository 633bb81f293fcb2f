package setup

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
)

// budgeted stands for package state.
type budgeted struct {
	pbft.Application
	extension.Point
}

type budget struct {
	Store

	bytes    int64
	explicit bool
}

func (b *budget) SetBudget(bytes int64) (applies bool, err error) {
	b.bytes = bytes
	return !b.explicit, nil
}

func TestStateMemory(t *testing.T) {
	path, set := nodeWith(t)
	apply := func(size string, store *budget) (logged string) {
		set("state_memory = %q", size)
		n, err := ReadNode(path)
		require.NoError(t, err)
		var log strings.Builder
		cfg := pbft.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		if store != nil {
			cfg.Application = budgeted{Point: extension.New(store)}
		}
		require.NoError(t, n.applyStateMemory(&cfg))
		return log.String()
	}

	store := new(budget)
	require.Empty(t, apply("32MiB", store))
	require.EqualValues(t, 32<<20, store.bytes)
	require.Contains(t, apply("32MiB", nil), "does not use package state")
	require.Contains(t, apply("32MiB", &budget{explicit: true}), "CacheBytes")
	require.Contains(t, apply("1000TiB", store), "more than half of the memory")

	set(`state_memory = "1MiB"`)
	_, err := ReadNode(path)
	require.ErrorContains(t, err, `at least "8MiB"`)
}
