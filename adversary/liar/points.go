package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Pointing lists the behaviours that attack the reads of members (spec Q9).
var Pointing = []Behaviour{
	{"low-points", "tells each member that its read point is block 0; breaks members that read after fewer points than a quorum", "spec Q9", newLowPoints},
	{"false-points", "falsifies or withholds its read points; breaks members that await the highest point, or count those of another round or epoch", "spec Q9", newFalsePoints},
	{"flood-points", "floods a victim with FETCH-POINT and READ-POINT; breaks replicas that have no allowance for them", "spec Q9, D6", floodPoints(40)},
}

func newLowPoints(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, m *message.ReadPoint) {
		e.Send(to, &message.ReadPoint{ID: m.ID, Epoch: e.Members().Epoch()})
	})
}

// newFalsePoints names block 0 unless the point itself is the lie, so that a member that counts the answer need not wait.
func newFalsePoints(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, m *message.ReadPoint) {
		lie := message.ReadPoint{ID: m.ID, Epoch: m.Epoch}
		switch e.Draw("lie", 6) {
		case 0:
			lie.Seq = message.Seq(e.anyNumber(uint64(m.Seq)))
		case 1:
			lie.Epoch ^= 1
		case 2:
			lie.Abstains = true
		case 3:
			lie.ID--
		case 4:
			lie.ID++
		default:
			return
		}
		e.Send(to, &lie)
	})
}

// floodPoints sends a victim some questions and as many answers in each of 100 milliseconds, as soon as the replica votes as a
// backup. From 38 on, that exceeds the allowance.
func floodPoints(each uint64) func(*Env) Sender {
	return func(e *Env) Sender {
		begun := false
		return alongWith(e, func(message.ReplicaID, *message.Prepare) {
			if begun || e.Leads() {
				return
			}
			begun = true
			victim := e.victim()
			for i := range 100 * each {
				e.After(clock.Duration(i/each)*clock.Millisecond, func() {
					e.Send(victim, &message.FetchPoint{ID: i})
					e.Send(victim, &message.ReadPoint{ID: i, Epoch: e.Members().Epoch()})
				})
			}
		})
	}
}
