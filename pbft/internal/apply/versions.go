package apply

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Versions describes the versions of the application. See pbft.Versions.
type Versions struct {
	Played, Offered uint32
	Waits           []message.ReplicaID
}

// Opener opens sessions under this replica's key, because an opening carries the replica's offer. See local.Client.
type Opener interface {
	SetOffer(awaited uint64)
	Reopen(force bool)
}

// noteVersions is called after the start, and after each block that may have changed the offers or the version. If the
// session table has another offer of this replica than its current one, and that matters, it opens a session.
func (x *Executor) noteVersions() {
	v := &Versions{Played: x.Table().Version(), Offered: x.Offer().Newest}
	for i, members := 0, x.CurrentMembers(); i < members.Len(); i++ {
		if m := members.At(i); m.Power > 0 && v.Offered > v.Played && x.Table().Offer(m.Key).Newest <= v.Played {
			v.Waits = append(v.Waits, m.ID)
		}
	}
	if old := x.versions.Swap(v); old != nil && (old.Played != v.Played || !slices.Equal(old.Waits, v.Waits)) {
		x.Log.Info("application version status changed", "active", v.Played, "offered", v.Offered, "waiting_for", v.Waits)
	}
	x.opener.SetOffer(x.Table().Awaited(x.Offer()))
	if x.MustOffer() {
		x.opener.Reopen(true)
	}
}
