package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of Reconfigure. With each of them, this call has not changed the members and never will.
var (
	// ErrNotReady means that the change could stop the cluster, or that the cluster's feature level does not allow
	// changes yet (spec G14). The error names each member that is not ready, with the reason. The same change may
	// succeed later, for example once a new member has caught up.
	ErrNotReady = errors.New("client: the cluster is not ready for this change of members")

	// ErrNoTolerance means that a cluster that tolerates a fault would tolerate none after the change (spec G14).
	ErrNoTolerance = errors.New("client: the cluster would tolerate no fault after this change; keep a total voting power of at least 4, or force the change")

	// ErrSuperseded means that another change has ended the epoch for which this one was signed, or has taken the place
	// of an earlier step of its plan (spec G1, G15).
	ErrSuperseded = errors.New("client: another change of members took effect first; make a new change from the current members")
)

// Reconfigure submits a change of members that a quorum of the voters has signed, and waits until its epoch has ended
// (spec G1, G3). It returns nil if the next members are those of the change, even if that was so before the call, and
// ErrSuperseded if they are not. Members then returns those members or later ones. Any client may submit a change, and
// needs no session for it. change must not be modified before Reconfigure returns.
//
// An invalid change fails with message.ErrChange, and one that exceeds Config.FrameBytesMax with ErrTooLarge. Unless
// force is set, Reconfigure first checks that the cluster would keep working, and otherwise fails with ErrNotReady or
// ErrNoTolerance (spec G14). A forced change can stop the cluster permanently.
//
// For a step of a plan, Reconfigure also collects the members' confirmations, and fails with ErrNotReady if there are
// too few. force does not skip these: only the voters can, by signing the step with Change.Forced. The members that are
// asked learn the step, and like anyone else can submit it as soon as it is confirmed.
//
// If ctx ends or the client is closed after the change was sent, the change may still take effect. It is safe to call
// Reconfigure again with the same change, from any client.
func (c *Client) Reconfigure(ctx context.Context, change *message.Change, force bool) error {
	history, err := c.origin(ctx, change)
	if err != nil {
		return err
	}
	epoch := history.Epoch()
	next, err := history.Next(change.To)
	if err != nil {
		return err
	}
	if ended, err := c.fate(next); ended {
		return err
	}
	if err := c.checkChange(history, change); err != nil {
		return err
	}
	if !force {
		s, err := c.survey(ctx, func(s *survey) bool { return s.history.Epoch() > epoch || s.allows(next, change) == nil })
		if err == nil && s.history.Epoch() == epoch {
			err = s.allows(next, change)
		}
		if err != nil {
			return err
		}
	}
	return c.repeat(ctx, &submission{change: change, members: history.Members(), next: next})
}

// origin returns the history up to the epoch for which a change was made. It asks the cluster if it knows no such
// epoch.
func (c *Client) origin(ctx context.Context, change *message.Change) (*message.Epochs, error) {
	if change == nil {
		return nil, fmt.Errorf("%w: it is nil", message.ErrChange)
	}
	find := func(history *message.Epochs) *message.Epochs {
		for epoch := range history.Epoch() + 1 {
			if then := history.Through(epoch); then.Members().Digest() == change.From {
				return then
			}
		}
		return nil
	}
	if then := find(c.history.Load()); then != nil {
		return then, ctx.Err()
	}
	if _, err := c.Epochs(ctx); err != nil {
		return nil, err
	}
	s, err := c.survey(ctx, func(s *survey) bool { return find(s.history) != nil }) // that epoch may just be beginning
	if then := find(s.history); then != nil || err != nil {
		return then, err
	}
	return nil, fmt.Errorf("%w: it was made for other members than those of epochs 0 to %d; check the genesis, and apply earlier changes first",
		message.ErrChange, s.history.Epoch())
}

// awaitSwitch gives a quorum of an epoch that has ended a moment to learn that, so that a client that starts next and
// calls Epochs sees the change. The outcome of the change is certain either way.
func (c *Client) awaitSwitch(ctx context.Context, ended *message.Members) {
	_, _ = c.survey(ctx, func(s *survey) bool {
		switched := s.powerIn(ended, func(a message.EpochStatus) bool { return a.Epoch > ended.Epoch() })
		return switched >= ended.Quorums().Quorum() || s.history.Epoch() > ended.Epoch()+1
	})
}

// fate reports whether the epoch before next has ended, and returns an error if other members have followed it.
func (c *Client) fate(next *message.Members) (ended bool, err error) {
	history := c.history.Load().Through(next.Epoch())
	if history != nil && history.Members().Digest() != next.Digest() {
		err = fmt.Errorf("%w (epoch %d began after block %d)", ErrSuperseded, next.Epoch(), history.Root().Seq)
	}
	return history != nil, err
}

// checkChange validates a change in the newest epoch of a history.
func (c *Client) checkChange(history *message.Epochs, change *message.Change) error {
	for _, m := range change.To {
		if err := crypto.ValidatePublic(m.Key); err != nil {
			return fmt.Errorf("%w: the key of replica %d: %w", message.ErrChange, m.ID, err)
		}
	}
	if _, err := c.validator.For(history).Change(change); err != nil {
		return err
	}
	largest := submittedAs(change, c.cfg.Key.Public(), history.Epoch(), make([]message.Confirmation, len(change.To)))
	if len(largest.Op) > c.cfg.FrameBytesMax-frameSpare {
		return fmt.Errorf("%w: the change has %d bytes; raise FrameBytesMax here and at the replicas", ErrTooLarge, len(largest.Op))
	}
	return nil
}

// allows returns an error unless the cluster would keep working with the next members (spec G14).
func (s *survey) allows(next *message.Members, change *message.Change) error {
	current, level := s.history.Members(), uint32(message.ChangeLevel)
	if change.IsStep() {
		level = message.PlanLevel
	}
	if current.Quorums().TolerantOfFaults() && !next.Quorums().TolerantOfFaults() {
		return ErrNoTolerance
	}
	var (
		problems, reasons []string
		before, after     uint64 // the power of the ready members
	)
	for _, r := range s.readiness() {
		m, power := r.Member, uint64(0)
		if i := next.Index(m.ID); i >= 0 {
			power = next.At(i).Power
		}
		if r.Ready {
			before, after = before+m.Power, after+power
			continue
		}
		reasons = append(reasons, fmt.Sprintf("replica %d %s", m.ID, r.Why))
		if power > m.Power {
			problems = append(problems, fmt.Sprintf("replica %d would gain power", m.ID))
		}
	}
	if q := current.Quorums().Quorum(); before < q {
		problems = append(problems, fmt.Sprintf("the ready members have voting power %d, and a quorum needs %d", before, q))
	} else if s.power(func(a message.EpochStatus) bool { return a.Level >= level }) < current.Quorums().Weak() {
		problems = append(problems, fmt.Sprintf("feature level %d has not begun, which takes a few seconds once a quorum is upgraded and running", level))
	}
	if q := next.Quorums().Quorum(); after < q {
		problems = append(problems, fmt.Sprintf("the ready members would have voting power %d afterwards, and a quorum would need %d", after, q))
	}
	if problems == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrNotReady, strings.Join(append(problems, reasons...), "; "))
}
