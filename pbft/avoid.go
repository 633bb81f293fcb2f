package pbft

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// SetAvoid replaces Config.Avoid until the replica stops. It also affects the current primary. Without ids, it clears
// the list. If the ids are not those of current members with a voting power of at most f, it returns an error that wraps
// ErrConfig, and changes nothing.
func (r *Replica) SetAvoid(ids ...message.ReplicaID) error {
	if err := node.CheckAvoid(r.Members(), ids); err != nil {
		return fmt.Errorf("%w: avoid %v: %w", ErrConfig, ids, err)
	}
	r.engine.SetAvoid(ids)
	return nil
}
