package pbft

import (
	"context"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// errReading keeps a program that passes its users' operations to Submit from letting them set the time.
var errReading = errors.New("pbft: the operation has the form of a clock reading, which only the replica itself may submit")

func init() {
	readings.Attach = func(replica any, t *readings.Teller) func([]byte) error {
		r := replica.(*Replica)
		r.teller.Store(t)
		return r.submitReading
	}
}

// newTeller returns what submits this member's readings once an application on package state uses the time (spec X16).
func (r *Replica) newTeller() *readings.Teller {
	wall := r.cfg.Wall
	if wall == nil {
		wall = clock.SystemWall{}
	}
	return &readings.Teller{
		Replica: r, Self: r.cfg.Self, Wall: wall, Logger: r.life.Log, Quiet: true,
		Source: r.agendaSource,
		Submit: r.submitReading,
	}
}

func (r *Replica) agendaSource() readings.Source {
	s := agendaSource{members: r.Members()}
	s.busy, s.holding = r.engine.TakeDemand()
	s.Agenda = r.exec.Agenda()
	return s
}

// submitReading returns an error only if the next attempt would fail too. It passes by Admit and AdmitClient, which expect
// the application's own operations.
func (r *Replica) submitReading(reading []byte) error {
	if most := r.Door().Limits().OpBytes; len(reading) > most {
		return fmt.Errorf("%w: no deadline runs, because a clock reading exceeds the genesis's op_bytes of %d", ErrTooLarge, most)
	}
	_, _, _ = r.local.SubmitReading(context.Background(), reading) // a reading that fails is still due
	return nil
}

// agendaSource is the readings.Source of an application on package state.
type agendaSource struct {
	*readings.Agenda

	members *message.Members
	busy    bool // clients have sent requests since the last look
	holding bool // some wait for a reading of this member (spec X19)
}

func (s agendaSource) Due(key message.PublicKey, members *message.Members, now *readings.Reading) []byte {
	op := s.Agenda.Due(key, members, now)
	switch {
	case op != nil || now == nil:
		return op
	case s.busy && s.Requests(key, now.Earliest):
		return []byte(readings.Request)
	case s.holding:
		return readings.Reading{Earliest: now.Earliest, Latest: now.Latest, Block: s.Block}.Op()
	}
	return nil
}

func (s agendaSource) Agreed() uint64 { return s.Now }

func (s agendaSource) Reported() map[message.ReplicaID]uint64 {
	all := make(map[message.ReplicaID]uint64, s.members.Len())
	for _, m := range s.members.List() {
		all[m.ID] = s.Of(m.Key).Earliest
	}
	return all
}
