package verify

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Meter is a Verifier that counts the signatures which another one verifies. It is safe for concurrent use.
type Meter struct {
	keys    message.Verifier
	checked atomic.Uint64
}

// NewMeter returns a Meter that verifies with keys.
func NewMeter(keys message.Verifier) *Meter { return &Meter{keys: keys} }

// Checked returns how many signatures have been verified, valid or not. Each signature of a batch counts.
func (m *Meter) Checked() uint64 { return m.checked.Load() }

// Verify implements message.Verifier.
func (m *Meter) Verify(key message.PublicKey, msg, sig []byte) bool {
	m.checked.Add(1)
	return m.keys.Verify(key, msg, sig)
}

// VerifyAll implements message.Verifier.
func (m *Meter) VerifyAll(keys []message.PublicKey, msgs, sigs [][]byte) bool {
	m.checked.Add(uint64(len(keys)))
	return m.keys.VerifyAll(keys, msgs, sigs)
}

// metered is a validator that counts the signatures of one member's link (spec D6).
type metered struct {
	validator *message.Door
	meter     *Meter
}

func newMetered(validator *message.Door) (m metered) {
	m.validator = validator.Wrapping(func(keys message.Verifier) message.Verifier {
		m.meter = NewMeter(keys)
		return m.meter
	})
	return m
}
