package pbft

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// sendPart sends a member the part of a snapshot that it has requested, or an empty answer if the part is not here.
func (e *exchange) sendPart(a *transfer.Ask) {
	var data []byte
	if e.relies(a.Seq, a.Root) {
		var err error
		if data, err = e.files.readPart(&a.FetchState); err != nil {
			e.files.closeServed() // the file that was open may have been replaced
			data, err = e.files.readPart(&a.FetchState)
		}
		if err != nil {
			data = nil
			e.files.closeServed()
			if e.checkLost(a.Seq, a.Root, err); !recovery.IsDamage(err) {
				e.log.Warn("a snapshot that others want cannot be read", "block", a.Seq, "err", err)
			}
		}
	}
	e.send(a.To, &message.State{Seq: a.Seq, Root: a.Root, Part: a.Part, Data: data})
	e.update(func(m *transfer.Machine) { m.Sent(len(data), e.clock.Now()) })
}

// readPart returns a part of a snapshot that this replica relies on, or nil if it has no such part.
func (s *snapshotFiles) readPart(m *message.FetchState) ([]byte, error) {
	if s.served == nil || s.servedRoot != m.Root {
		s.closeServed()
		file, err := snapshot.Open(s.files, m.Seq)
		if err != nil {
			return nil, err
		}
		s.served, s.servedRoot = file, file.Root()
	}
	switch {
	case s.servedRoot != m.Root:
		return nil, fmt.Errorf("%w: its manifest has changed", snapshot.ErrDamaged)
	case int(m.Part) > len(s.served.Chunks):
		return nil, nil
	case m.Part == 0:
		return s.served.Append(nil), nil
	}
	return s.served.Chunk(int(m.Part) - 1)
}

func (s *snapshotFiles) closeServed() {
	if s.served != nil {
		_ = s.served.Close() // no error of a file that was only read matters
		s.served = nil
	}
}
