package client_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const attestTime = 50 * time.Millisecond

// attestSlowly gives a replica an external signer that takes attestTime for each answer.
func attestSlowly(_ *fleet, cfg *pbft.Config) {
	key, domain := cfg.Key, new(message.Attestation).AppendSigned(nil)[:11]
	cfg.Key = signing.Func{Key: key.Public(), Do: func(msg []byte) ([]byte, error) {
		if bytes.HasPrefix(msg, domain) {
			time.Sleep(attestTime)
		}
		return key.Sign(msg)
	}}
}

// restless stands for a hot key. The replicas agree only in every second round, which is the ordered one.
type restless struct {
	oracle
	queries int
}

func (a *restless) Query(pbft.Query) ([]byte, error) {
	a.queries++
	if a.queries%2 == 1 {
		return []byte{byte(a.id)}, nil
	}
	return []byte{0, byte(a.queries)}, nil
}

// An ordered round waits for signers that are slower than the ordering (spec Q7).
func TestOrderedReadWaitsForSigners(t *testing.T) {
	withOracles(t, func(f *fleet, cfg *pbft.Config) {
		attestSlowly(f, cfg)
		cfg.Application = &restless{id: cfg.Self}
	}, func(t *testing.T, f *fleet) {
		f.admin.works(t)
		synctest.Wait()

		f.certified(f.admin, "")

		require.EqualValues(t, 1, f.admin.Status().Reads.Ordered)
	})
}
