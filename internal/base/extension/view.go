package extension

import (
	"context"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// View is a pbft.StateView, without the types of package pbft.
type View interface {
	Query(ctx context.Context, client message.PublicKey, query []byte) ([]byte, error)
	Close() error
}
