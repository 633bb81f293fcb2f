// Package confirm decides when members confirm that the next step of a planned membership change may proceed (spec
// G14). A [Member] decides whether to give a confirmation, and a [Collector] chooses those with which a step is
// submitted.
//
// Neither has a goroutine, a clock or I/O. Replicas and clients share them with the simulator.
package confirm

import "github.com/twothirds-bft/twothirds/pbft/message"

// Member is what a member knows about itself at one moment.
type Member struct {
	Self  message.ReplicaID
	Epoch message.Epoch
	Again uint64      // its recovery generation
	Last  message.Seq // the last block for which it confirms now

	// Behind says that its session table is of another epoch, or that it lags by more than a window.
	Behind bool
	// Level and Began, the step that began the epoch, are those of its session table.
	Level uint32
	Began message.StepID

	Learner  bool // it has lost its votes (spec R4)
	Isolated bool // no quorum answers its pings, or none has since its log was new (spec R6)
	Fixed    bool // its transport cannot change its members
}

// Answer returns the member's answer, without the signature, to a step that is valid in an epoch.
func (m *Member) Answer(cluster message.Digest, epoch message.Epoch, step *message.Change) message.Confirmation {
	a := message.Confirmation{Step: step.Digest(cluster)}
	switch {
	case m.Learner:
		a.Obstacle = message.ObstacleLearner
	case m.Fixed:
		a.Obstacle = message.ObstacleFixed
	case m.Behind || m.Epoch != epoch: // its table says nothing about this epoch
		a.Obstacle = message.ObstacleBehind
	case !step.Step.Follows(m.Began):
		a.Obstacle = message.ObstacleVoid
	case m.Isolated:
		a.Obstacle = message.ObstacleIsolated
	case m.Level < message.PlanLevel:
		a.Obstacle = message.ObstacleLevel
	default:
		a.Signer, a.Again, a.Last = m.Self, m.Again, m.Last
	}
	return a
}
