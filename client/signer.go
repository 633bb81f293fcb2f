package client

import (
	"context"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
)

// guard returns a signer that fails, instead of hanging or panicking with key, and that makes no further call once
// closing is closed (spec D4).
func guard(key crypto.Signer, closing <-chan struct{}) crypto.Signer {
	if signing.Local(key) {
		return key
	}
	lane := signing.NewLane(key, nil, 1)
	return signing.Func{Key: key.Public(), Do: func(msg []byte) ([]byte, error) {
		select {
		case <-closing:
			return nil, ErrClosed
		default:
			return lane.Sign(context.Background(), msg)
		}
	}}
}
