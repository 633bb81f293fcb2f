package message

import "encoding/binary"

// Again returns the recovery generation in which the checkpoint was signed (spec C6). Operators raise the generation
// when they deploy a fix that changes past results. It is stored at the end of Reputation, which has no other use, so
// that checkpoints of generation 0 are identical to those of release 0.1.
func (m *CheckpointBody) Again() uint64 { return binary.BigEndian.Uint64(m.Reputation[24:]) }

// SetAgain sets the recovery generation.
func (m *CheckpointBody) SetAgain(n uint64) { binary.BigEndian.PutUint64(m.Reputation[24:], n) }
