package exec

import (
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// An application can use a state.Store in three ways:
//
//   - It is the store. The replica then knows all of its storage, so it may defer its writes and rebuild its state.
//   - It embeds the store. It may also have a cache, storage or a snapshot format of its own, so the replica does neither.
//   - It hides the store in a named field or an interface. The replica cannot reach such a store, and learns of it only
//     through Batch.OnStore.

// Resolve sets Value, and the fields that depend on how the application uses package state.
func (a *App) Resolve(application any) {
	a.Value = application
	a.Store, _ = extension.As[extension.Store](application)
	_, standsIn := application.(extension.StandIn)
	a.OnlyStore = a.Store != nil && (standsIn || application == a.Store.Application())

	a.admitters = nil
	if a.Store != nil && a.Store.Admission() != nil {
		a.admitters = append(a.admitters, a.Store.Admission())
	}
	if own, ok := application.(clientAdmitter); ok {
		a.admitters = append(a.admitters, own.AdmitClient)
	}
}

// clientAdmitter is pbft.ClientAdmitter.
type clientAdmitter interface {
	AdmitClient(client message.PublicKey, op []byte) error
}

// DefersWrites reports whether the application stores nothing of a block before the log proves it decided (spec N6, X7).
func (a *App) DefersWrites() bool { return a.OnlyStore && a.Store.CanDefer() }

// AnnounceStore is called by a *state.Store before it executes a *pbft.Block, and calls Batch.OnStore. Package pbft sets it.
var AnnounceStore func(block, store any)
