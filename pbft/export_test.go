package pbft

import (
	"context"

	"github.com/twothirds-bft/twothirds/pbft/internal/local"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Report has a replica say what is wrong with a member.
func Report(r *Replica, id message.ReplicaID, wrong error) { r.peers.Report(id, wrong) }

// SlotProgram is where the log says whose results it has.
const SlotProgram = 14

// Followers returns how many readers of Results the replica copies blocks for.
func Followers(r *Replica) int { return r.followers.Len() }

// SubmitExecuted returns the error of Submit for an operation whose result is there at once.
func SubmitExecuted(ctx context.Context, r *Replica) error {
	_, err := r.submit(ctx, nil, func(context.Context, []byte) ([]byte, local.ID, error) { return nil, local.ID{}, nil })
	return err
}
