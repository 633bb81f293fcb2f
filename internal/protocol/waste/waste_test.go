package waste

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	floor  = 500 * clock.Millisecond
	backup = 1
)

var (
	client    = message.PublicKey{9}
	signature = make([]byte, message.SignatureSize)

	forgery = Frame{Kind: message.KindRequests, Signatures: 255}          // 7.7 ms
	huge    = Frame{Kind: message.KindPiece, Bytes: 1 << 30, Stale: true} // more than any credit
)

type trusting struct{}

func (trusting) Verify(message.PublicKey, []byte, []byte) bool          { return true }
func (trusting) VerifyAll([]message.PublicKey, [][]byte, [][]byte) bool { return true }

// fixture is the ledger of a replica among four members, of which member 0 leads.
type fixture struct {
	*Ledger
	t    *testing.T
	now  clock.Instant
	door *message.Door
}

func doorOf(t *testing.T, epoch message.Epoch) *message.Door {
	var list []message.Member
	for i := range 4 {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{1, byte(i)}, Power: 1})
	}
	members, err := message.NewMembers(epoch, list)
	require.NoError(t, err)
	return message.NewDoor(message.Digest{}, members, trusting{}, true, message.Limits{})
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, now: clock.At(1), door: doorOf(t, 0)}
	f.Ledger = New(Config{Floor: floor}, f.now, Standing{Members: f.door.Members()})
	return f
}

func (f *fixture) pass(d clock.Duration) { f.now = f.now.Add(d) }

func (f *fixture) observe(s Standing) {
	s.Members = f.door.Members()
	f.Observe(f.now, s)
}

// passShortTerms lets the time of one short term pass, and enters a later view.
func (f *fixture) passShortTerms(views message.View) {
	f.pass(4 * floor)
	f.observe(Standing{View: f.current().View + views})
}

func (f *fixture) valid(m message.Message, signatures int) Frame {
	v, err := f.door.Verify(backup, m)
	require.NoError(f.t, err)
	return Frame{Kind: m.Kind(), Signatures: signatures, Verified: v}
}

func (f *fixture) vote() Frame { return f.valid(&message.Commit{Signer: backup, Sig: signature}, 1) }

func (f *fixture) body(view message.View) Frame {
	m := &message.Body{Header: message.Header{View: view, Seq: 1, PayloadKind: message.PayloadBatch}, Raw: message.AppendBatch(nil, requests(1).List)}
	m.Header.SetPayload(m.Raw)
	return f.valid(m, 255)
}

func (f *fixture) direct(n int) message.Verified {
	v, err := f.door.VerifyClient(client, requests(n))
	require.NoError(f.t, err)
	return v
}

// untilPause returns how many copies of a frame a member may send at once, or 1,000 if there are more.
func (f *fixture) untilPause(from message.ReplicaID, frame Frame) (count int) {
	for count < 1000 && f.OnFrame(f.now, from, frame) == 0 {
		count++
	}
	return count
}

func requests(n int) *message.Requests {
	return &message.Requests{List: slices.Repeat([]message.Request{{Client: client, Type: message.RequestOpen, Number: 1, Sig: signature}}, n)}
}

func block(count, bytes int) *message.Block {
	return &message.Block{Header: message.Header{PayloadSize: uint32(bytes)}, Payload: &message.Payload{Requests: requests(count).List}}
}

func TestForgeriesGetASixteenth(t *testing.T) {
	f := newFixture(t)
	f.pass(100 * clock.Second)
	require.Equal(t, 16, f.untilPause(backup, forgery), "the burst")

	frames := 0
	for end := f.now.Add(16 * clock.Second); f.now.Before(end); frames++ {
		f.OnDecided(f.now, block(1000, 1<<20))
		f.pass(f.OnFrame(f.now, backup, forgery) + clock.Millisecond)
	}

	require.Equal(t, 130, frames, "a second of work")
	require.Zero(t, f.MemberPause(f.now, 2))
}

func TestPauseIsBounded(t *testing.T) {
	f := newFixture(t)
	f.OnFrame(f.now, backup, huge)
	require.Equal(t, pauseMax, f.OnFrame(f.now, backup, huge))
}

func TestOnlyBodiesOfOwnViewsHaveCredit(t *testing.T) {
	for view, want := range []int{16, 81} {
		f := newFixture(t)
		f.pass(1000 * clock.Second) // credit is bounded
		require.Equal(t, want, f.untilPause(backup, f.body(message.View(view))))
	}
}

func TestPauseEndsWhenTheMemberIsNeeded(t *testing.T) {
	for _, s := range []Standing{{Unsettled: true}, {View: backup}} {
		f := newFixture(t)
		pause := f.OnFrame(f.now, backup, huge)

		f.observe(s)
		require.Zero(t, f.MemberPause(f.now, backup))
		require.Zero(t, f.OnFrame(f.now, backup, forgery))

		f.observe(Standing{View: 2})
		require.Equal(t, pause, f.MemberPause(f.now, backup), "its debt stays")
	}
}

func TestFormerPrimaryHasGrace(t *testing.T) {
	f := newFixture(t)
	f.observe(Standing{View: 1})
	require.Zero(t, f.OnFrame(f.now, 0, huge))

	f.pass(graceFloors*floor + 1)
	require.Positive(t, f.OnFrame(f.now, 0, huge))
}

func TestNextPrimaryIsSparedFromItsNewView(t *testing.T) {
	for view, spared := range map[message.View]bool{backup: true, 2: false} {
		f := newFixture(t)
		m := &message.NewView{View: view, Signer: message.ReplicaID(view), Sig: signature}
		for id := range message.ReplicaID(3) {
			m.Changes = append(m.Changes, message.ViewChange{View: view, Signer: id, Sig: signature})
		}
		f.OnFrame(f.now, backup, f.valid(m, 4))

		require.Equal(t, spared, f.OnFrame(f.now, backup, huge) == 0)
	}
}

func TestLaterEpochIsFree(t *testing.T) {
	f := newFixture(t)
	f.door = doorOf(t, 1)
	require.Zero(t, f.OnFrame(f.now, backup, f.valid(new(message.Status), 1e6)))
	require.Zero(t, f.OnFrame(f.now, 4, huge))
}

func TestLaggingReplicaChargesOnlyForForgeries(t *testing.T) {
	f := newFixture(t)
	f.observe(Standing{Lagging: true})
	for range 10 {
		f.OnFrame(f.now, backup, huge)
		f.OnRequests(f.now, f.valid(requests(4096), 0).Verified, 0)
	}
	require.Equal(t, 16, f.untilPause(backup, forgery))
}

func TestEachPullHasOneFreeAnswer(t *testing.T) {
	for pulls, free := range map[int]int{0: 0, 3: 6, 100: askedMax} {
		f := newFixture(t)
		for range pulls {
			f.OnSent(backup, new(message.Fetch))
			f.OnSent(backup, new(message.FetchState))
			f.OnSent(backup, new(message.Status))
		}
		require.Equal(t, free, f.untilPause(backup, f.valid(new(message.Blocks), 1e6)))
	}
}

func TestEvidenceIsFreeOnceInEachView(t *testing.T) {
	f := newFixture(t)
	m := new(message.Leave)
	frame := f.valid(m, 1e6)
	m.Proof = new(message.Evidence)

	require.Zero(t, f.OnFrame(f.now, backup, frame))
	f.observe(Standing{View: 2})
	require.Equal(t, 1, f.untilPause(backup, frame))
}

// Each case is the most that others can have a correct member send in vain. No time passes, which would add credit, so
// the volume is left to TestForwardingMemberIsNeverPaused.
func TestCorrectMemberIsNeverPaused(t *testing.T) {
	for name, c := range map[string]struct {
		before           func(*fixture)
		votes, forwarded int
	}{
		"empty blocks":       {func(f *fixture) { f.OnDecided(f.now, block(0, 0)) }, 3, 0},
		"namesakes":          {func(f *fixture) { f.OnDecided(f.now, block(50, 0)) }, 3, 50},
		"large blocks":       {func(f *fixture) { f.OnDecided(f.now, block(0, 100*24*128)) }, 3, 100},
		"abandoned windows":  {func(f *fixture) { f.passShortTerms(4) }, 2 * 256, 0},
		"evicted signatures": {func(f *fixture) { f.OnRefused(f.now, client, message.KindRequests, 1024*128) }, 0, 29},
	} {
		f := newFixture(t)
		vote, request := f.vote(), f.valid(requests(1), 1)
		for sent := 0; sent < 30_000; sent += c.votes + c.forwarded {
			c.before(f)
			for range c.votes {
				f.OnFrame(f.now, backup, vote)
			}
			for range c.forwarded {
				f.OnFrame(f.now, backup, request)
				f.OnRequests(f.now, request.Verified, 0)
			}
		}
		require.Zero(t, f.current().account(backup).debt.pause(f.now), name)
	}
}

// A member that keeps the terms short by complaining earns no more credit than with whole terms (spec T13).
func TestShortTermsDoNotRefillTheCredit(t *testing.T) {
	f := newFixture(t)
	before := f.earned.Load()

	for range refillFloors / 4 {
		f.passShortTerms(4)
	}

	require.InDelta(t, f.creditMax, f.earned.Load()-before, float64(f.creditMax)/50)
}

func TestComplaintsAreCharged(t *testing.T) {
	f := newFixture(t)
	for range 100 {
		f.pass(floor)
		f.OnComplaint(f.now, client)
	}
	require.Zero(t, f.ClientPause(f.now, client))

	for range 2000 {
		f.OnComplaint(f.now, client)
	}
	require.Positive(t, f.ClientPause(f.now, client))
}

// A short floor lets a correct member retransmit and forward more in each second (spec S3, T9).
func TestCreditFollowsTheFloor(t *testing.T) {
	const short = 20 * clock.Millisecond
	f := newFixture(t)
	f.Ledger = New(Config{Floor: short}, f.now, Standing{Members: f.door.Members()})
	vote := f.vote()
	for range 200 {
		f.pass(short)
		for range 8*4 + 170 {
			f.OnFrame(f.now, backup, vote)
		}
	}
	require.Zero(t, f.MemberPause(f.now, backup))
}

func TestOnlyUnusedRequestsCost(t *testing.T) {
	for admitted, paused := range map[int]bool{1000: false, 999: false, 0: true} {
		f := newFixture(t)
		for range 25 {
			f.OnRequests(f.now, f.valid(requests(1000), 0).Verified, admitted)
			f.OnRequests(f.now, f.direct(1000), admitted)
		}
		require.Equal(t, paused, f.MemberPause(f.now, backup) > 0)
		require.Equal(t, paused, f.ClientPause(f.now, client) > 0)
		require.Equal(t, paused, f.PausesClients())
	}
}

func TestDecidedRequestsPayForTheirRefusal(t *testing.T) {
	f := newFixture(t)
	for range 25 {
		f.OnRequests(f.now, f.direct(1000), 0)
		f.OnDecided(f.now, block(1000, 0))
	}
	require.Zero(t, f.ClientPause(f.now, client))
}

func TestDebtorsAreBoundedAndForgotten(t *testing.T) {
	f := newFixture(t)
	for i := range debtorsMax + 10 {
		f.OnRefused(f.now, message.PublicKey{byte(i), byte(i >> 8), byte(i >> 16)}, message.KindRequests, 1<<20)
	}
	require.Len(t, f.clients.debts, debtorsMax)

	f.pass(clock.Second)
	require.Positive(t, f.ClientPause(f.now, client))
	require.True(t, f.PausesClients())

	f.pass(pauseMax)
	require.Zero(t, f.ClientPause(f.now, client))
	require.False(t, f.PausesClients())
	require.Empty(t, f.clients.debts)
}

func TestUnsignedClusterPausesNobody(t *testing.T) {
	f := newFixture(t)
	f.cfg.Unsigned = true
	f.OnRefused(f.now, client, message.KindRequests, 1<<20)
	f.OnRequests(f.now, f.direct(4096), 0)

	require.False(t, f.PausesClients())
	require.Zero(t, f.OnFrame(f.now, backup, huge))
}

func TestUsefulWorkAllocatesNothing(t *testing.T) {
	f := newFixture(t)
	vote, request, decided := f.vote(), f.direct(1), block(1, 200)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		f.OnRequests(f.now, request, 1)
		f.OnRequests(f.now, request, 0)
		f.OnFrame(f.now, backup, vote)
		f.OnDecided(f.now, decided)
		f.observe(Standing{})
	}))
}

// A member that asks for read points, or answers, as fast as a correct one may is never charged. One that floods is (spec Q9).
func TestReadPointsHaveAnAllowance(t *testing.T) {
	for _, m := range []message.Message{new(message.FetchPoint), new(message.ReadPoint)} {
		f := newFixture(t)
		frame := f.valid(m, 0)
		for range reads.RoundBurst/reads.RoundPause + 1 {
			f.OnFrame(f.now, backup, frame)
		}
		for range 100_000 {
			f.pass(reads.RoundPause)
			f.OnFrame(f.now, backup, frame)
		}
		require.Zero(t, f.current().account(backup).refilled.Sub(clock.At(1)), "no credit was spent")

		frames := 0
		for f.OnFrame(f.now, backup, frame) == 0 {
			frames++
			require.Less(t, frames, 200_000)
		}
	}
}
