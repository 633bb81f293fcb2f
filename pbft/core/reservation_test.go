package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reservation returns member 3's reservation for a client.
func (s *script) reservation(client string) message.Request {
	signer := s.hosts[3].signer
	r := message.Reservation(signer.Public(), s.operation(client, message.SessionID{Seq: 1}, 1).Client, 9)
	s.check(s.door.SignRequest(signer, &r))
	return r
}

// reserve has member 3 send some replicas its reservation for a client.
func (s *script) reserve(client string, to ...int) {
	r := s.reservation(client)
	for _, i := range to {
		v, err := s.door.Verify(3, &message.Requests{List: []message.Request{r}})
		s.check(err)
		s.hosts[i].core.Step(s.hosts[i].now, v)
	}
}

// Spec X11, X13: the backups have executed a client's reservation, and the primary has not. It keeps its view.
func TestSlowPrimaryOpensAfterAReservation(t *testing.T) {
	s := play(t, "new n=4 level=2 sessions=1", "submit 0 a", "run", "submit 0 b", "busy 0")
	s.reserve("b", 0)
	s.play(t, "run in=100ms", "expect 0 decided=2! executed=1!")

	s.play(t, "submit 1,2 b", "run in=3s")

	s.play(t, "expect all view=0! decided=3!")
}

// Spec X11, X13: the backups have evicted a client's session, and the primary has not. A reservation for that client
// does not cost it the view.
func TestSlowPrimaryReservesAfterAnEviction(t *testing.T) {
	s := play(t, "new n=4 level=2 sessions=1", "submit 0 a", "run")
	for period := range uint64(2) {
		s.submitTick(period+1, 0, 1)
		s.play(t, "run in=100ms")
	}
	s.play(t, "busy 0", "submit 0 b", "run in=100ms")

	s.reserve("a", 1, 2)

	s.play(t, "expect 1 pending=1!", "run in=3s", "expect all view=0! pending=0!")
}

// slowAfterReservation returns a cluster with a full session table, in which no replica has executed the decided
// reservation for client b.
func slowAfterReservation(t *testing.T) *script {
	s := play(t, "new n=4 level=2 sessions=1", "submit 0 a", "run", "busy all")
	s.reserve("b", 0)
	s.play(t, "run in=100ms", "expect all decided=2! executed=1!")
	return s
}

// Spec X11, X13: an unexecuted reservation admits nothing but its client's opening, and only at the primary.
func TestUnexecutedReservationAdmitsOnlyItsOpening(t *testing.T) {
	s := slowAfterReservation(t)

	s.play(t, "submit 1 b", "expect 1 pending=0!")
	s.play(t, "submit 0 c", "expect 0 pending=0!")
	s.operate(0, "b", message.SessionID{Seq: 1}, 1)
	s.play(t, "expect 0 pending=0!")

	s.play(t, "submit 0 b", "expect 0 pending=1!")
}

// Spec X11: a reservation for a client that has a session is admitted only if it is overdue, and only by a primary
// whose unexecuted blocks may have evicted that session.
func TestNeedlessReservationIsAdmittedOnlyInDoubt(t *testing.T) {
	for name, tc := range map[string]struct {
		to                int
		executed, overdue bool
		pending           int
	}{
		"an overdue one":            {overdue: true, pending: 1},
		"one that is not overdue":   {},
		"at a backup":               {to: 1, overdue: true},
		"without unexecuted blocks": {executed: true, overdue: true},
	} {
		s := slowAfterReservation(t)
		if tc.executed {
			s.play(t, "busy all", "run")
		}

		s.receive(3, tc.to, &message.Requests{List: []message.Request{s.reservation("a")}, Overdue: tc.overdue})

		require.Equal(t, tc.pending, s.hosts[tc.to].core.Status().Pending, name)
	}
}

// Spec X11: a primary judges an opening although it lacks the body of a decided block.
func TestOpeningBehindAMissingBody(t *testing.T) {
	s := play(t, "new n=4 level=2 sessions=1", "submit 0 a", "run")
	r := &lone{s.hosts[0], t, s}
	b := r.block(0, block{Point: s.at("a")}, "b")
	s.receive(0, 0, headerOnly(b))
	r.receive(1, r.commitCert(0, b, 1, 2, 3))

	r.submit("c")

	require.Equal(t, b.Point, r.progress().Decided)
	require.Zero(t, r.progress().Pending)
}
