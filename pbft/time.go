package pbft

import (
	"context"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// errReading keeps a program that passes its users' operations to Submit from letting them set the time.
var errReading = errors.New("pbft: the operation has the form of a clock reading, which only the replica itself may submit")

func init() {
	readings.Attach = func(replica any, t *readings.Teller) func([]byte) error {
		r := replica.(*Replica)
		r.teller.Store(t)
		return func(reading []byte) error {
			_, err := r.submit(context.Background(), reading, r.local.SubmitReading)
			return err
		}
	}
}

// newTeller returns what submits this member's readings once an application on package state uses the time (spec X16).
func (r *Replica) newTeller() *readings.Teller {
	return &readings.Teller{
		Replica: r, Self: r.cfg.Self, Wall: r.cfg.Wall, Logger: r.life.Log, Quiet: true,
		Source: func() readings.Source { return agendaSource{r.exec.Agenda(), r.Members()} },
		Submit: r.submitReading,
	}
}

// submitReading returns an error only if the next attempt would fail too.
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
}

func (s agendaSource) Agreed() uint64 { return s.Now }

func (s agendaSource) Reported() map[message.ReplicaID]uint64 {
	all := make(map[message.ReplicaID]uint64, s.members.Len())
	for _, m := range s.members.List() {
		all[m.ID] = s.Of(m.Key).Earliest
	}
	return all
}
