package exec

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/session"
)

// This file has a replica's part in the choice of the application's version (spec X8).

// AskVersions asks the application which versions it supports.
func (x *Executor) AskVersions() error {
	p := &x.program
	if ask := x.cfg.App.Versions; ask != nil {
		if err := x.call(func() { p.Oldest, p.Newest = ask() }); err != nil {
			return err
		}
	}
	if p.Oldest > p.Newest {
		return fmt.Errorf("%w: Versions returns %d and %d: the oldest version must come first", ErrApplication, p.Oldest, p.Newest)
	}
	x.offered = p.Newest
	return x.table.Follow(x.cfg.Members, nil)
}

// TryVersions limits the offer to the versions to which an application on package state can migrate (spec X17). problem
// says why that application cannot reach its newest version, and is empty if it can.
//
// An application with one version has nothing to offer. Before block 1 it is tried only to learn its deployment for signed
// queries, because that block reports a failure itself. Afterwards its problem can only be that it contradicts the past.
func (x *Executor) TryVersions() (problem string, err error) {
	if x.cfg.App.Store() == nil {
		return "", nil
	}
	err = x.call(func() {
		x.offered = x.program.Newest
		store := x.cfg.App.FollowStore()
		if newest, why := store.TryVersions(x.cfg.InitialData, x.table.Level()); why != nil && (x.program.Newest > 0 || x.point.Seq > 0) {
			x.offered = min(x.offered, newest)
			problem = fmt.Sprintf("%.1000s", why)
		}
	})
	return problem, err
}

// Program returns the versions that the application supports.
func (x *Executor) Program() session.Program { return x.program }

// CheckVersion returns a *session.VersionError if the application does not support the version of the current state.
func (x *Executor) CheckVersion() error { return x.table.Playable(x.program, x.point.Seq, true) }

// NextBeginsVersion reports whether the next block has another version than the last.
func (x *Executor) NextBeginsVersion() bool {
	current := session.Program{Newest: x.table.Version()}
	return x.table.NextPlayable(current, x.point.Seq+1) != nil
}

// Offer returns what this replica offers.
func (x *Executor) Offer() session.Offer {
	return session.Offer{Newest: x.offered, Alone: x.cfg.Alone}
}

// Offered takes the highest offer that this replica has ever made, as session.Offer.Awaited encodes it. If the replica
// offers less now, a faulty member may still hold an opening with that offer which was never ordered. A newer opening
// makes that one void (spec X10).
func (x *Executor) Offered(highest uint64) {
	x.withdraw = highest > x.Offer().Awaited() && highest > session.Offer{Newest: x.table.Version(), Alone: true}.Awaited()
}

// MustOffer reports whether the replica must open a session to make its offer. That is so once after Offered has found
// a higher one. It is also so while the table has another offer of this replica, and one of the two names a version
// that has not begun yet.
func (x *Executor) MustOffer() bool {
	own, said, withdraw := x.Offer(), x.table.Offer(x.cfg.Key), x.withdraw
	x.withdraw = false
	return withdraw || said != own && max(said.Newest, own.Newest) > x.table.Version()
}
