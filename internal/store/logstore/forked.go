package logstore

import (
	"encoding/binary"
	"errors"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// The record of a fork has its epoch and its two points, and then each of its messages with its length in front. The
// first message is the replica's own certificate, and is empty if there is none.

const (
	pointBytes      = 8 + len(message.Digest{})
	forkedHeadBytes = 8 + 2*pointBytes
)

var errForked = errors.New("the record of a fork is malformed")

func appendForked(b []byte, e *core.ForkedError) ([]byte, error) {
	b = appendPoint(appendPoint(binary.BigEndian.AppendUint64(b, uint64(e.Epoch)), e.Decided), e.Other)
	if e.Commit == nil {
		b = binary.BigEndian.AppendUint32(b, 0)
	}
	for _, m := range e.Messages() {
		frame, err := wire.Append(nil, m)
		if err != nil {
			return nil, err
		}
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(frame))), frame...)
	}
	return b, nil
}

func readForked(b []byte) (*core.ForkedError, error) {
	if len(b) < forkedHeadBytes {
		return nil, errForked
	}
	e := &core.ForkedError{Epoch: message.Epoch(binary.BigEndian.Uint64(b)), Decided: readPoint(b[8:]), Other: readPoint(b[8+pointBytes:])}
	for commit, rest := &e.Commit, b[forkedHeadBytes:]; len(rest) > 0; commit = &e.Conflict {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return nil, errForked
		}
		frame := rest[4:][:binary.BigEndian.Uint32(rest)]
		rest = rest[4+len(frame):]
		m, _ := wire.Decode(frame) // the points alone keep the replica from starting
		switch m := m.(type) {
		case *message.CommitCert:
			*commit = m
		case *message.PrepareCert:
			e.Prepare = m
		case *message.CheckpointCert:
			e.Stable = m
		case *message.NewView:
			e.NewView = m
		}
	}
	return e, nil
}
