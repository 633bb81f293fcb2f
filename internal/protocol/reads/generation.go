package reads

import (
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Generation is the recovery generation to which a replica's events belong (spec W6).
type Generation struct {
	Again uint64
	// Legacy says that the replica entered it under a release whose cursors had no generation.
	Legacy bool
}

// GenerationBytes is the length of an encoded Generation.
const GenerationBytes = 9

// Encode returns the Reason of an EVENTS that is no refusal.
func (g Generation) Encode() []byte {
	b := make([]byte, GenerationBytes)
	binary.BigEndian.PutUint64(b, g.Again)
	if g.Legacy {
		b[8] = 1
	}
	return b
}

// GenerationOf returns the generation that an answer states, if any. m may be nil.
func GenerationOf(m *message.Events) (g Generation, stated bool) {
	if m == nil || m.Refusal != 0 || len(m.Reason) < GenerationBytes {
		return g, false
	}
	return Generation{Again: binary.BigEndian.Uint64(m.Reason), Legacy: m.Reason[8] == 1}, true
}
