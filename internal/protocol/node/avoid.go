package node

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// CheckAvoid returns an error unless the ids are those of different members with a voting power of at most f (spec V10).
func CheckAvoid(members *message.Members, ids []message.ReplicaID) error {
	power := uint64(0)
	for k, id := range ids {
		i := members.Index(id)
		if i < 0 {
			return fmt.Errorf("replica %d is not a member in epoch %d; remove it from the list", id, members.Epoch())
		}
		if slices.Contains(ids[:k], id) {
			return fmt.Errorf("replica %d is listed twice", id)
		}
		power += members.At(i).Power
	}
	if f := members.Quorums().F(); power > f {
		return fmt.Errorf("the listed members have voting power %d, and at most f = %d may be avoided; shorten the list", power, f)
	}
	return nil
}

// CheckAvoidAtStart is like CheckAvoid, but also accepts a list that was valid in an earlier epoch. A change of members
// would otherwise keep a replica from restarting.
func CheckAvoidAtStart(history *message.Epochs, ids []message.ReplicaID) error {
	for epoch := range history.Epoch() {
		if CheckAvoid(history.Through(epoch).Members(), ids) == nil {
			return nil
		}
	}
	return CheckAvoid(history.Members(), ids)
}
