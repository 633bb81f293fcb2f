package setup

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Store has the methods of a state.Store that the server around a replica needs.
type Store interface {
	// SetBudget sets the memory of the database, unless the program has set state.Config.CacheBytes.
	SetBudget(bytes int64) (applies bool, err error)
	// Metrics returns state.Config.Metrics, which may be nil.
	Metrics() prometheus.Collector
	// TryInitialData returns the error of the migration in block 1, and leaves the state unchanged.
	TryInitialData(data string, level uint32) error
	// EditionWarning returns a warning if the rules still have edition 0 in their newest version, or else "". It applies to
	// a genesis below message.FoundingLevel.
	EditionWarning(initialData string) string
}

// StoreOf returns the store that an application is or embeds.
func StoreOf(app pbft.Application) (store Store, ok bool) { return extension.As[Store](app) }
