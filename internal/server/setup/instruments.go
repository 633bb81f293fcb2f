package setup

import (
	"net/http"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Instruments inject faults into a replica and measure it. They come from package inject, which a production binary
// does not link.
type Instruments interface {
	// Configure changes the complete configuration before each start.
	Configure(*pbft.Config) error
	// Started is called after each start.
	Started(*pbft.Replica)
	// FS returns the file system for the log.
	FS() wal.FS
	// Route adds to the routes of the admin server.
	Route(http.Handler) http.Handler
}
