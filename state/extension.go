package state

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

type extensionPoint = extension.Point

// extended has the methods that the replica and the tools reach through package extension. On Store itself, they could
// hide the methods of a type that an application embeds beside it.
type extended struct{ *Store }

// These are all the interfaces that are passed to extension.As. One that did not match would turn its features off.
var (
	_ extension.Store     = extended{}
	_ exec.StoreViewer    = extended{}
	_ setup.Store         = extended{}
	_ history.Store       = extended{}
	_ storeprobe.Store    = extended{}
	_ access.Store[*View] = extended{}
)

// Application implements extension.Store.
func (s extended) Application() any { return s.Store }

// Admission implements extension.Store.
func (s extended) Admission() func(message.PublicKey, []byte) error { return s.cfg.AdmitClient }

// Metrics implements setup.Store.
func (s extended) Metrics() prometheus.Collector { return s.cfg.Metrics }

// Inherit implements extension.Store.
func (s extended) Inherit(replaced extension.Store) {
	old := replaced.Application().(*Store)
	old.mu.Lock()
	defer old.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onFailure, s.onCall = old.onFailure, old.onCall // onPanic is set for each block
	s.asked = max(s.asked, old.asked)
	s.db.Inherit(old.db)
}
