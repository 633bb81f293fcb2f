package caller

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reachAll marks the links to all members as up, without the retransmissions that LinkUp causes.
func (b *bench) reachAll() {
	for i := range b.route.members {
		b.route.members[i].linked = true
	}
}

// The client accepts a result exactly when f+1 members have sent it, whatever they have said since. It accepts another outcome
// from f+1 members that have not sent the result, or from a quorum (spec X2). The test tries every sequence of four replies,
// each from any member with any of three answers, against a literal implementation of the rule.
func TestEveryOrderOfReplies(t *testing.T) {
	if testing.Short() {
		t.Skip("tries much, in one goroutine")
	}
	clusters := [][]uint64{{2, 1, 1, 1}, {1, 1, 1, 1}, {1, 1, 3, 1, 1}}
	for _, powers := range longtest.Pick(clusters[:1], clusters) {
		var total uint64
		for _, p := range powers {
			total += p
		}
		weak := (total-1)/3 + 1
		const answers = 3
		base := newBench(t, config(powers...))
		kinds := len(powers) * answers
		for code := range kinds * kinds * kinds * kinds {
			b, x := base.again().opened()
			b.reachAll()
			sent := map[int]bool{} // the members that have sent the result
			said := map[int]int{}  // the newest other answer of each member
			want := -1
			for step, rest := 0, code; step < 4; step, rest = step+1, rest/kinds {
				member, answer := rest%kinds/answers, rest%answers
				b.answer(member, []message.Reply{
					done(x, "right"), coded(x, message.ReplyExpired), coded(x, message.ReplyBusy),
				}[answer])
				if want >= 0 {
					continue // settled: later replies change nothing
				}
				if answer == 0 {
					sent[member] = true
				} else {
					said[member] = answer
				}
				var result, expired, onlyExpired uint64
				for m, power := range powers {
					if sent[m] {
						result += power
					}
					if said[m] == 1 {
						expired += power
					}
					if said[m] == 1 && !sent[m] {
						onlyExpired += power
					}
				}
				switch {
				case result >= weak:
					want = 0
				case answer == 1 && (onlyExpired >= weak || 3*expired > 2*total):
					want = 1
				}
				if isSettled(x) != (want >= 0) {
					require.Fail(t, "acceptance", "powers %v, sequence %d, step %d: settled %t", powers, code, step, isSettled(x))
				}
			}
			check := map[int]bool{
				-1: !isSettled(x),
				0:  x.err == nil && string(x.results[0]) == "right",
				1:  errors.Is(x.err, ErrSessionExpired),
			}
			if !check[want] {
				require.Fail(t, "outcome", "powers %v, sequence %d: want %d, got %q %v", powers, code, want, x.results[0], x.err)
			}
		}
	}
}

// Each member sends the result, and has forgotten it before the next one does. The result is accepted, and nobody has
// contradicted it (spec X2).
func TestResultOutlastsForgetting(t *testing.T) {
	for _, code := range []message.ReplyCode{message.ReplyForgotten, message.ReplyExpired} {
		b, x := opened(t, config(1, 1, 1, 1))
		b.reachAll()
		b.answer(0, done(x, "result"))
		b.answer(0, coded(x, code))
		b.answer(3, coded(x, code)) // it is faulty, or its reply was lost
		require.False(t, isSettled(x))

		b.answer(1, done(x, "result"))

		require.NoError(t, x.err)
		require.Equal(t, "result", string(x.results[0]))
		require.Zero(t, b.reports[0].Disagreed+b.reports[3].Disagreed)
	}
}

// In a bundle that was executed in part, a member says that it has forgotten the results with its postponement (spec X2, X15).
func TestResultOutlastsAForgetfulPostponement(t *testing.T) {
	b, x := alone(t, "a", "b")
	b.reachAll()
	gone := postponed(x, message.Postponement{Executed: 1, Forgotten: true})
	b.answer(0, part(x, 0, "A"))
	b.answer(0, gone)
	b.answer(3, gone)

	b.answer(1, part(x, 0, "A"))
	b.answer(1, gone)

	require.Equal(t, []outcome{{result: []byte("A")}}, x.earlier)
	require.Zero(t, b.reports[0].Disagreed+b.reports[3].Disagreed)
}

// A client may reach only f+1 members. It does not wait for the others to send a result (spec X2).
func TestForgottenEndsTheCallIfNobodyElseCanAnswer(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.reachAll()
	b.LinkDown(3, b.now)
	b.answer(0, done(x, "result"))
	b.answer(0, coded(x, message.ReplyForgotten))
	b.answer(1, coded(x, message.ReplyForgotten))
	require.False(t, isSettled(x))

	b.LinkDown(2, b.now)
	b.answer(1, coded(x, message.ReplyForgotten))

	require.ErrorIs(t, x.err, ErrForgotten)
}

// A member that has sent the result has not contradicted those that have forgotten it (spec X2).
func TestForgottenContradictsNoResult(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.answer(0, done(x, "result"))

	b.answer(1, coded(x, message.ReplyForgotten))
	b.answer(2, coded(x, message.ReplyForgotten))

	require.ErrorIs(t, x.err, ErrForgotten)
	require.Zero(t, b.reports[0].Disagreed)
}

// Correct members may answer a query differently, and forget their answers at once. The call does not wait for the last member,
// which may be faulty (spec X2, Q4).
func TestQuorumThatHasForgottenEndsTheCall(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.reachAll()
	b.answer(0, done(x, "one"))
	b.answer(1, done(x, "another"))
	b.answer(0, coded(x, message.ReplyForgotten))
	b.answer(1, coded(x, message.ReplyForgotten))
	require.False(t, isSettled(x))

	b.answer(2, coded(x, message.ReplyForgotten))

	require.ErrorIs(t, x.err, ErrForgotten)
}

// Replies agree only if they agree in all but the replica that sent them (spec X2).
func TestRepliesThatDifferAnywhereDoNotMatch(t *testing.T) {
	for name, alter := range map[string]func(*message.Reply){
		"request": func(r *message.Reply) { r.Request[31]++ },
		"seq":     func(r *message.Reply) { r.Seq++ },
		"code":    func(r *message.Reply) { r.Code = message.ReplyRefused },
		"session": func(r *message.Reply) { r.Session.Pos++ },
		"number":  func(r *message.Reply) { r.Number++ },
		"result":  func(r *message.Reply) { r.Result = append(r.Result, 0) },
		"nothing": func(*message.Reply) {},
	} {
		b, x := opened(t, config(1, 1, 1, 1))
		r := done(x, "result")
		b.answer(2, r)
		alter(&r)
		b.answer(3, r)
		require.Equal(t, name == "nothing", isSettled(x), name)
	}
}

// An operation that gets busy replies goes on, and fails with ErrOverloaded if it is canceled (spec D1, X5).
func TestBusy(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	_, err := b.Cancel(x.ops[0], errors.New("late"))
	require.NotErrorIs(t, err, ErrOverloaded)
	for i := range 4 {
		b.answer(i, coded(x, message.ReplyBusy))
		_, err = b.Cancel(x.ops[0], errors.New("late"))
		require.Equal(t, i >= 1, errors.Is(err, ErrOverloaded), "after %d", i+1)
	}
	require.False(t, isSettled(x))
	b.pass(b.retryTimeout(1))
	_, again := b.turn()
	require.Equal(t, []*Call{x}, again)
	for i := range 2 {
		b.answer(i, done(x, "after all"))
	}
	require.Equal(t, "after all", string(x.results[0]))
}

// If the target replies that a request cannot be executed, the request is broadcast at once. If the other members
// contradict the target, it is replaced.
func TestDenied(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.answer(1, coded(x, message.ReplyRefused))
	require.False(t, b.Pending(b.now), "a denial by one who was not asked")
	b.answer(0, coded(x, message.ReplyExpired))
	require.True(t, b.Pending(b.now))
	_, again := b.turn()
	require.Equal(t, []*Call{x}, again)
	require.Equal(t, 0, b.route.best, "it may well be true")
	b.answer(2, done(x, "result"))
	b.answer(3, done(x, "result"))
	require.Equal(t, "result", string(x.results[0]))
	require.Equal(t, 1, b.route.best)
}
