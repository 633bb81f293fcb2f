package setup

import (
	"cmp"
	"log/slog"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/pbft"
)

// applyStateMemory passes the key state_memory to an application on package state.
func (n *Node) applyStateMemory(cfg *pbft.Config) error {
	bytes, log := int64(n.Settings.StateMemory), cmp.Or(cfg.Logger, slog.Default())
	if bytes == 0 {
		return nil
	}
	store, ok := StoreOf(cfg.Application)
	if !ok {
		log.Warn("state_memory has no effect, because the application does not use package state, or hides its store")
		return nil
	}
	applies, err := store.SetBudget(bytes)
	switch memory := limits.MemoryBytes(); {
	case !applies:
		log.Warn("state_memory has no effect, because the program sets state.Config.CacheBytes")
	case bytes > memory/2:
		log.Warn("state_memory is more than half of the memory, so the process may be killed once the state is as large",
			"state_memory", bytes, "memory", memory)
	}
	return err
}
