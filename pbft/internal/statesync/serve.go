package statesync

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// sendPart sends a member the part of a snapshot that it has requested, or an empty answer if the part is not here.
func (e *Service) sendPart(a *transfer.Ask) {
	var data []byte
	if e.relies(a.Seq, a.Root) {
		var err error
		if data, err = e.readPart(&a.FetchState); err != nil {
			e.closeServed() // the file that was open may have been replaced
			data, err = e.readPart(&a.FetchState)
		}
		if err != nil {
			data = nil
			e.closeServed()
			e.checkLost(a.Seq, a.Root, err)
			if !recovery.IsDamage(err) {
				e.Log.Warn("a snapshot that a peer requested cannot be read", "block", a.Seq, "err", err)
			}
		}
	}
	e.host.SendTo(a.To, &message.State{Seq: a.Seq, Root: a.Root, Part: a.Part, Data: data})
	e.Update(func(m *transfer.Machine) { m.Sent(len(data), e.Clock.Now()) })
}

// readPart returns a part of a snapshot that this replica relies on, or nil if it has no such part.
func (e *Service) readPart(m *message.FetchState) ([]byte, error) {
	if e.served == nil || e.servedRoot != m.Root {
		e.closeServed()
		file, err := snapshot.Open(e.files.Dir, m.Seq)
		if err != nil {
			return nil, err
		}
		e.served, e.servedRoot = file, file.Root()
	}
	switch {
	case e.servedRoot != m.Root:
		return nil, fmt.Errorf("%w: its manifest has changed", snapshot.ErrDamaged)
	case int(m.Part) > len(e.served.Chunks):
		return nil, nil
	case m.Part == 0:
		return e.served.Append(nil), nil
	}
	return e.served.Chunk(int(m.Part) - 1)
}

func (e *Service) closeServed() {
	if e.served != nil {
		_ = e.served.Close() // no error of a file that was only read matters
		e.served = nil
	}
}
