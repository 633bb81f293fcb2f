package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T10, X1: only a request that came from its client is answered, whichever way it leaves the pool.
func TestOnlyDirectRequestsAreAnswered(t *testing.T) {
	for name, reject := range map[string]func(p *fixture, direct bool){
		"inadmissible": func(p *fixture, direct bool) {
			decideRequests(p, openingOf(2, 1))
			p.replica.ExecuteDecided()
			p.admit(operationOf(1, 1, 0), ownLink, direct, false)
		},
		"expired": func(p *fixture, direct bool) {
			p.expire(p.add(operationOf(1, 1, 0), ownLink, direct, p.Now))
		},
		"a second opening": func(p *fixture, direct bool) {
			addOpening(p, 1, direct)
			p.admit(openingOf(1, 2), openings, direct, false)
		},
	} {
		for _, direct := range []bool{false, true} {
			p := newPool(t, 4, 1)

			reject(p, direct)

			out := p.drain()
			require.Equal(t, part.Btoi(direct), len(out.Answer)+len(out.Busy), name)
		}
	}
}

// Spec T9: a member that forwards a request, earlier or later, does not take it from its client.
func TestForwardedCopyLeavesARequestDirect(t *testing.T) {
	for _, directFirst := range []bool{false, true} {
		p := newPool(t, 4, 1)
		addOpening(p, 1, directFirst)

		x := addOpening(p, 1, !directFirst)

		require.True(t, x.direct)
	}
}

// Spec T9, X6: a backup forwards its clients' requests, and in a new view also the oldest of all. It forwards none that
// the primary would refuse for lack of a signature.
func TestWhichRequestsAreForwarded(t *testing.T) {
	for name, tc := range map[string]struct {
		direct, unsigned bool
		atOnce, again    int
	}{
		"from clients":  {direct: true, atOnce: 3, again: 3},
		"from a member": {again: 1},
		"unsigned":      {direct: true, unsigned: true},
	} {
		p := newPool(t, 4, 1)
		p.cfg.Unsigned = tc.unsigned

		for client := range byte(3) {
			addOpening(p, client, tc.direct)
		}
		require.Len(t, p.toForward, tc.atOnce, name)

		p.requeue()
		require.Len(t, p.toForward, tc.again, name)
	}
}

// Spec T9: a new view forwards at most one message of requests.
func TestNewViewForwardsABoundedBacklog(t *testing.T) {
	p := newPool(t, 4, 1)
	addObligations(p, 1, RequestsMax+1, 0)

	p.requeue()

	require.Len(t, p.toForward, RequestsMax)
}

// Spec X6: an overdue request is not reported if its client does not sign.
func TestUnsignedRequestIsNotReported(t *testing.T) {
	p := newPool(t, 4, 1)
	p.cfg.Unsigned = true
	addOpening(p, 1, true)

	remindNow(p, false)

	require.Empty(t, p.drain().Send)
}

// Spec X1: a number of a session is pending once, whatever types of request its client signs with it.
func TestOneRequestIsPendingForEachNumber(t *testing.T) {
	p := newPool(t, 4, 0)
	decideRequests(p, openingOf(1, 1))
	bundle := operationOf(1, 1, 0)
	bundle.Type = message.RequestBundle

	p.admit(operationOf(1, 1, 0), ownLink, true, false)
	p.admit(bundle, ownLink, true, false)

	require.Equal(t, 1, p.live)
}

// Spec X1: a client has one pending opening, whatever other requests of it come and go.
func TestOneOpeningIsPendingForEachClient(t *testing.T) {
	p := newPool(t, 4, 0)
	addOpening(p, 1, true)
	other := p.add(operationOf(1, 1, 0), ownLink, true, p.Now)
	require.False(t, p.withinLimits(openingOf(1, 2), openings))

	p.remove(other.key)
	require.False(t, p.withinLimits(openingOf(1, 2), openings))
}

// Spec T1: a decided request is not admitted again, although the pool knew only another one of its block.
func TestDecidedRequestIsNotAdmittedAgain(t *testing.T) {
	p := newPool(t, 4, 0)
	known := addOpening(p, 2, true)
	p.markDecided(decideRequests(p, openingOf(1, 1), &known.req))

	addOpening(p, 1, true)

	require.Zero(t, p.live)
}

// Spec T1: a pending request leaves the pool with its block, also if the body came after the decision and another
// request arrived in between.
func TestRequestOfALateBodyLeavesThePool(t *testing.T) {
	p := newPool(t, 4, 1)
	n := decideRequests(p, &addOpening(p, 1, true).req)
	later := addOpening(p, 2, true)

	p.markDecided(n)

	require.Same(t, later, p.oldest())
}

// Spec X1: a request in an accepted block is not answered as expired, because only the block's execution decides that.
func TestRequestInABlockDoesNotExpire(t *testing.T) {
	p := newPool(t, 4, 1)
	addObligations(p, 1, 1, 0)
	p.OnAccepted(blockOf(t, operationOf(1, 1, 0)))

	p.expireAll()

	require.Empty(t, p.drain().Answer)
	require.Equal(t, 1, p.live)
}

// Spec V5: a request that stayed queued beside a shorter one in an abandoned block is proposed once.
func TestLongRequestIsRequeuedOnce(t *testing.T) {
	p := newPool(t, 4, 1)
	addObligations(p, 1, 1, 100)
	p.OnAccepted(blockOf(t, operationOf(1, 1, 0)))

	p.requeue()

	require.Equal(t, 1, p.clients[message.PublicKey{1}].queue.Len())
}

// Spec T9: a block takes the overdue requests that fit, and always one.
func TestOverdueRequestsFillABlock(t *testing.T) {
	for bytesMax, want := range map[int]int{1: 1, 2500: 2, 5000: 3} {
		p := newPool(t, 4, 0)
		addObligations(p, 1, 3, 1000)
		each(p.byAge, func(x *pending) { p.noteOverdue(1, &x.req) })

		batch, _ := p.takeOverdue(bytesMax)

		require.Len(t, batch, want, "%d bytes", bytesMax)
	}
}

// Spec T10: a full list evicts the newest entry of its largest source that may be evicted.
func TestWhichEntryIsEvicted(t *testing.T) {
	routes, protected := []route{2, 1, 1, 1, 1, 2}, 4

	list := takeCensus(len(routes), func(i int) (source, bool) { return source{route: routes[i]}, i != protected })

	require.Equal(t, 3, list.victimFor(source{route: 3}))
}

// Spec X1, T10: a request may be proposed before its opening is executed only if it names an opening of its client in a
// decided block.
func TestWhichUnexecutedOpeningCounts(t *testing.T) {
	for name, tc := range map[string]struct {
		undecided bool
		pos       uint32
		live      int
	}{
		"its opening":        {live: 1},
		"an undecided block": {undecided: true},
		"an operation":       {pos: 1},
		"no request":         {pos: 2},
	} {
		p := newPool(t, 4, 0)
		n := p.replica.ProposeWhole(*openingOf(1, 1), *operationOf(1, 9, 0))
		if !tc.undecided {
			p.replica.Receive(1, p.replica.Cert(n.Point()))
		}
		r := operationOf(1, 1, 0)
		r.Session.Pos = tc.pos

		p.admit(r, ownLink, true, false)

		require.Equal(t, tc.live, p.live, name)
	}
}

// Spec T10: requests without an opening do not displace one that has it, even if they are of the same source.
func TestEarlyRequestsKeepNoOpenedOneOut(t *testing.T) {
	p := newPool(t, 4, 0)
	decideRequests(p, openingOf(1, 1))
	for i := range EarlyMax {
		p.admit(operationOf(2, i+1, 0), forwardedBy(3), false, false)
	}

	p.admit(operationOf(1, 1, 0), forwardedBy(3), false, false)

	require.Equal(t, 1, p.live)
}

// Spec X1: an early request is answered once the block that it names is executed and has not opened its session.
func TestEarlyRequestWithoutASessionIsAnswered(t *testing.T) {
	p := newPool(t, 4, 0)
	p.admit(operationOf(2, 1, 0), ownLink, true, false)
	decideRequests(p, openingOf(1, 1))
	p.replica.ExecuteDecided()

	p.readmit()

	require.Len(t, p.drain().Answer, 1)
}

// Spec X1: an executed opening ends only its own client's requests, and only those for later sessions.
func TestWhichEarlyRequestsAnOpeningEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		executed *message.Request
		session  message.Seq
		kept     int
	}{
		"a later session":          {openingOf(1, 1), 2, 0},
		"the opened session":       {openingOf(1, 1), 1, 1},
		"another client's opening": {openingOf(2, 1), 2, 1},
		"an operation":             {operationOf(1, 9, 0), 2, 1},
	} {
		p := newPool(t, 4, 0)
		r := operationOf(1, 1, 0)
		r.Session.Seq = tc.session
		p.admit(r, ownLink, true, false)

		p.markExecuted(blockOf(t, tc.executed))

		require.Len(t, p.early, tc.kept, name)
	}
}

// Spec T9: a report makes only its first request overdue, and repeating it uses up none of its member's privileges.
func TestReportMakesOneRequestOverdue(t *testing.T) {
	p := newPool(t, 4, 0)
	m := &message.Requests{List: []message.Request{*openingOf(1, 1), *openingOf(2, 1)}, Overdue: true}

	p.Admit(3, m)
	p.Admit(3, m)

	require.Equal(t, []overdue{{keyOf(&m.List[0]), 3, p.Now}}, p.overdue)
}

// Spec T10: a member's own requests do not share a source with those that it forwards.
func TestMemberIsASourceOfItsOwn(t *testing.T) {
	p := newPool(t, 4, 0)
	own := openingOf(0, 1)
	own.Client = p.Members.At(3).Key

	p.Admit(3, &message.Requests{List: []message.Request{*own, *openingOf(1, 1)}})

	require.Equal(t, 2, p.sources)
}

// decideHeader has the kernel decide one more block without its body, and returns the answer that has the body.
func decideHeader(p *fixture, r *message.Request) *message.Blocks {
	from := p.Decided()
	b, end := p.replica.Body(from, *r)
	p.replica.Learn(&message.Blocks{From: from, Blocks: []message.BlockData{{Header: b.Header}}, Commit: p.replica.Cert(end)})
	require.Equal(p.replica.T, end, p.Decided())
	return &message.Blocks{From: from, Blocks: []message.BlockData{{Header: b.Header, Raw: b.Raw}}}
}

// Spec T1: a decided request is not admitted again, although the pool saw its block before the body arrived.
func TestRequestOfALateBodyIsNotAdmittedAgain(t *testing.T) {
	for name, seeBlock := range map[string]func(*fixture){
		"at the decision":    func(p *fixture) { p.OnDecided(p.Block(1)) },
		"at another request": func(p *fixture) { addOpening(p, 2, true) },
	} {
		p := newPool(t, 4, 1)
		body := decideHeader(p, openingOf(1, 1))
		seeBlock(p)
		p.replica.Learn(body)

		admitted := addOpening(p, 1, true)

		require.Nil(t, admitted, name)
	}
}

// Spec X1: the pool searches all its requests for expired ones only at checkpoints.
func TestRequestsExpireAtCheckpoints(t *testing.T) {
	for executed, live := range map[message.Seq]int{127: 1, 128: 0} {
		p := newPool(t, 4, 1)
		p.replica.RunTo(executed - 1)
		addObligations(p, 2, 1, 0) // its session does not exist
		n := decideRequests(p, operationOf(1, 1, 0))
		p.replica.ExecuteDecided()

		p.OnExecuted(n, Times{})

		require.Equal(t, live, p.live, "block %d", executed)
	}
}
