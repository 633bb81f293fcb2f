package reads

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const timeout = 250 * clock.Millisecond

// fixture is a Reader whose members the test plays.
type fixture struct {
	*Reader
	now    clock.Instant
	orders bool // what the members say in their answers
	ended  int

	withdrawn []uint64 // the IDs of the withdrawals that next has passed over
}

func membersOf(t *testing.T, epoch message.Epoch, powers ...uint64) *message.Members {
	var list []message.Member
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: key(1 + i), Power: power})
	}
	members, err := message.NewMembers(epoch, list)
	require.NoError(t, err)
	return members
}

func newFixture(t *testing.T, powers ...uint64) *fixture {
	f := &fixture{now: clock.At(int64(clock.Second))}
	f.Reader = New(Config{
		Members: membersOf(t, 1, powers...), QueryBytes: 1000, Ended: func(*Read) { f.ended++ },
		Timeout: func(tries int) clock.Duration { return timeout << min(tries-1, 4) },
	})
	return f
}

func (f *fixture) submit(x Read) *Read {
	f.Submit(&x, f.now)
	return &x
}

// next lets time pass until the Reader sends a message with queries, and returns that.
func (f *fixture) next() *message.Read {
	for {
		out := f.Output(f.now)
		for _, p := range out.Send {
			if !IsWithdrawal(p.Read) {
				return p.Read
			}
			f.withdrawn = append(f.withdrawn, p.Read.ID)
		}
		if out.Next.IsZero() {
			return nil
		}
		f.now = out.Next
	}
}

// say has one member answer the first queries of a message. Without answers it abstains.
func (f *fixture) say(member int, m *message.Read, seq message.Seq, answers ...string) {
	a := &message.Answers{ID: m.ID, Seq: seq, Ordered: f.orders}
	for _, text := range answers {
		a.List = append(a.List, Encode([]byte(text), nil))
	}
	f.Hear(member, a, f.now)
}

// round has each member answer a message's first query with one letter. A space is silence.
func (f *fixture) round(m *message.Read, letters string) {
	for i, letter := range letters {
		if letter != ' ' {
			f.say(i, m, 0, string(letter))
		}
	}
}

// An answer needs a quorum by voting power, and a stale one a weak quorum (spec Q1, Q5).
func TestAnswersAreWeighed(t *testing.T) {
	for _, c := range []struct {
		powers  []uint64
		stale   bool
		letters string
		want    Outcome
	}{
		{[]uint64{1}, false, "a", Answered},
		{[]uint64{1, 1, 1, 1}, false, "aab ", Open},
		{[]uint64{1, 1, 1, 1}, false, "abaa", Answered},
		{[]uint64{4, 1, 1, 1}, false, " aaa", Open},
		{[]uint64{4, 1, 1, 1}, false, "aa  ", Answered},
		{[]uint64{1, 1, 1, 1, 0}, false, "aa  a", Open},
		{[]uint64{1, 1, 1, 1, 0}, true, "ab  a", Open},
		{[]uint64{1, 1, 1, 1}, true, "aa  ", Answered},
		{[]uint64{4, 1, 1, 1}, true, " aa ", Open},
	} {
		f := newFixture(t, c.powers...)
		x := f.submit(Read{Stale: c.stale})
		m := f.next()
		f.round(m, c.letters)
		f.round(m, c.letters) // a member counts once
		require.Equal(t, c.want, x.Outcome(), "%+v", c)
	}
}

// Answers to an earlier message, from an earlier epoch, or to more queries than were asked do not count (spec Q1, Q2).
func TestForeignAnswersDoNotCount(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	f.submit(Read{})
	old := f.next()
	f.round(old, "aaa ")
	x := f.submit(Read{})
	m := f.next()
	f.round(old, "aaaa")
	f.round(m, "aa  ")
	f.say(2, m, 0, "a", "a")
	f.Hear(3, &message.Answers{ID: m.ID, List: [][]byte{{}}}, f.now)
	f.SetMembers(membersOf(t, 2, 1, 1, 1, 1))
	f.round(m, "aaaa")
	m = f.next()
	require.EqualValues(t, 2, m.Epoch)
	f.round(m, " baa")
	m = f.next()
	require.Equal(t, Open, x.Outcome())
	f.round(m, "a   ")
	require.Equal(t, Answered, x.Outcome())
}

// The second round names the highest block of the first, and its answers count with the first round's. A retransmission
// omits the block, which a faulty member may have made up (spec Q3).
func TestSecondRound(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{})
	m := f.next()
	f.say(0, m, 7, "new")
	f.say(1, m, 7, "new")
	f.say(2, m, 6, "old")
	require.EqualValues(t, 7, f.next().AtLeast)
	m = f.next()
	require.Zero(t, m.AtLeast)
	f.say(2, m, 7, "new")
	require.Equal(t, "\x00new", string(x.Answer()))
}

// A query is ordered after two rounds, or after a timeout that a faulty member may have caused, and only if a weak quorum
// accepts that. The equivalent operation comes second, and a stale read is never ordered (spec Q3, Q5).
func TestFallback(t *testing.T) {
	for _, c := range []struct {
		orders, operations, stale bool
		rounds                    []string
		want                      Outcome
	}{
		{true, true, false, []string{"abcd", "efgh"}, Order},
		{true, false, false, []string{"aa  "}, Order},
		{true, false, false, []string{"a   "}, Open},
		{false, true, false, []string{"aa  "}, Operation},
		{false, true, false, []string{"    "}, Open},
		{false, false, false, []string{"abcd", "efgh", "ijkl"}, Open},
		{true, true, true, []string{"abcd", "efgh", "    "}, Open},
	} {
		f := newFixture(t, 1, 1, 1, 1)
		f.orders, f.cfg.Operations = c.orders, c.operations
		x := f.submit(Read{Stale: c.stale})
		for _, letters := range c.rounds {
			f.round(f.next(), letters)
		}
		require.Equal(t, c.want == Open, f.next() != nil, "%+v", c)
		require.Equal(t, c.want, x.Outcome(), "%+v", c)
	}
}

// If the application has no Query method, only a linearizable read becomes an operation (spec Q3, Q5).
func TestUnsupportedQuery(t *testing.T) {
	for stale, want := range map[bool]Outcome{false: Operation, true: Answered} {
		f := newFixture(t, 1)
		f.cfg.Operations = true
		x := f.submit(Read{Stale: stale})
		f.Hear(0, &message.Answers{ID: f.next().ID, List: [][]byte{Unsupported(nil)}}, f.now)
		require.Equal(t, want, x.Outcome())
	}
}

// A learner's abstention does not shorten the wait for a distant voter. If no quorum can answer, nobody is awaited for
// a whole timeout (spec Q3).
func TestAbstentions(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	f.submit(Read{})
	m := f.next()
	f.round(m, "aa  ")
	f.say(2, m, 0)
	require.Equal(t, f.now.Add(timeout), f.Output(f.now).Next)

	f.submit(Read{})
	m = f.next()
	f.say(0, m, 0)
	f.say(1, m, 0)
	require.Equal(t, f.now.Add(patienceMin), f.Output(f.now).Next)
}

// A member abstains while its log is new, and another is down. The round goes on, so the first must be asked again
// (spec Q3).
func TestAbstainerIsAskedAgain(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{})
	m := f.next()
	f.round(m, "aa  ")
	f.say(2, m, 0)

	f.now = f.now.Add(timeout)
	p := f.Output(f.now).Send[0]
	require.Equal(t, []bool{false, false, true, true}, p.To)
	f.round(p.Read, "  a ")
	require.Equal(t, Answered, x.Outcome())
}

// A read whose long answers never agree does not keep the reads behind it from being answered, and is repeated ever
// more slowly (spec Q3, Q4).
func TestPostponedReadGoesFirst(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	f.submit(Read{Query: []byte("changing")})
	x := f.submit(Read{Query: []byte("constant")})
	began := f.now
	for i := range 20 {
		if m := f.next(); string(m.Queries[0]) == "constant" {
			f.round(m, "aaaa")
		} else {
			f.round(m, []string{"abcd", "efgh", "ijkl"}[i%3])
		}
	}
	require.Equal(t, Answered, x.Outcome())
	require.Greater(t, f.now.Sub(began), clock.Second)
}

// A faulty member can make a client's seen block neither lower than a correct answer's, nor one that does not exist
// (spec Q5).
func TestSeen(t *testing.T) {
	for _, claim := range []message.Seq{0, 1 << 60} {
		f := newFixture(t, 1, 1, 1, 1)
		x := f.submit(Read{Stale: true})
		m := f.next()
		f.say(0, m, claim, "a")
		f.say(1, m, 5, "a")
		f.say(2, m, 5, "a")
		require.Equal(t, Answered, x.Outcome())
		require.EqualValues(t, 5, f.Seen())
	}
}

// A stale read with From asks those members only, and needs all of them at or above its block (spec Q5).
func TestFrom(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1, 0)
	stranger := f.submit(Read{Stale: true, From: []message.ReplicaID{9}})
	x := f.submit(Read{Stale: true, AtLeast: 3, From: []message.ReplicaID{4, 1, 4}})
	p := f.Output(f.now).Send[0]
	require.Equal(t, NoMember, stranger.Outcome())
	require.Equal(t, []bool{false, true, false, false, true}, p.To)
	for i, seq := range []message.Seq{3, 3, 3, 3, 2} {
		f.say(i, p.Read, seq, "a")
	}
	require.Equal(t, Open, x.Outcome())
	f.say(4, f.next(), 3, "a")
	require.Equal(t, Answered, x.Outcome())
}

// While nothing is answered, the messages in flight are bounded, stale reads pass the others, canceled reads take no
// memory, and a new link gets what it has missed (spec D1).
func TestReaderWithoutAnswers(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	var list []*Read
	for range 100 {
		list = append(list, f.submit(Read{}))
		f.Output(f.now)
	}
	require.EqualValues(t, batchesMax, f.Stats().Messages)
	for range 1000 {
		f.Cancel(f.submit(Read{}))
	}
	require.Less(t, len(f.lanes[0].queue), 200)
	list = append(list, f.submit(Read{Stale: true}))
	require.True(t, f.Output(f.now).Send[0].Read.Stale)

	f.LinkUp(2)
	sent := f.Output(f.now).Send
	require.Len(t, sent, batchesMax+1)
	require.Equal(t, []bool{false, false, true, false}, sent[0].To)

	for _, x := range list {
		f.Cancel(x)
	}
	require.Nil(t, f.next())
	require.Len(t, f.withdrawn, batchesMax+1)
	require.Equal(t, 1101, f.ended)
}

// Reads are ordered at once when most attempts fail, and no longer when the few probes succeed again (spec Q3).
func TestPolicy(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	f.orders = true
	run := func(reads int, pause clock.Duration, rounds ...string) (messages, ordered uint64) {
		before := f.Stats()
		for range reads {
			f.submit(Read{})
			for i, m := 0, f.next(); m != nil; i, m = i+1, f.next() {
				f.round(m, rounds[i])
			}
			f.now = f.now.Add(pause)
		}
		return f.Stats().Messages - before.Messages, f.Stats().Ordered - before.Ordered
	}
	for range 20 { // a quarter of failures changes nothing
		run(1, 0, "abcd", "efgh")
		_, ordered := run(3, 0, "aaaa")
		require.Zero(t, ordered)
	}
	run(10, 0, "abcd", "efgh")
	messages, _ := run(10*probeEvery, probePause, "abcd", "efgh")
	require.EqualValues(t, 2*10, messages)
	messages, _ = run(10*probeEvery, 0, "abcd", "efgh")
	require.EqualValues(t, 2, messages)

	_, ordered := run(12*probeEvery, probePause, "aaaa")
	require.Greater(t, ordered, uint64(4*probeEvery))
	_, ordered = run(10, 0, "aaaa")
	require.Zero(t, ordered)

	run(1, 0, "aa  ") // one timeout is enough
	require.Equal(t, Order, f.submit(Read{}).Outcome())
}

// An accepted answer does not keep the frame of the member that sent it last.
func TestAnswerKeepsNoFrame(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{})
	m := f.next()
	frame := Encode([]byte("a"), nil)
	f.round(m, "aa")

	f.Hear(2, &message.Answers{ID: m.ID, List: [][]byte{frame}}, f.now)
	clear(frame)

	require.Equal(t, Encode([]byte("a"), nil), x.Answer())
}

// A member's further answers in the same round are ignored, so it cannot fill the client's memory (spec D1).
func TestMemberAnswersOncePerRound(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{})
	m := f.next()

	for _, answer := range []string{"a", "b", "c"} {
		f.say(0, m, 0, answer)
	}

	require.Len(t, x.heard, 1)
}

// An answer becomes an operation only if it asks for one and the driver has one. An empty answer is none (spec Q3).
func TestOutcomeOfAnAnswer(t *testing.T) {
	for name, tc := range map[string]struct {
		answer     []byte
		operations bool
		want       Outcome
	}{
		"data":         {Encode([]byte("a"), nil), true, Answered},
		"unsupported":  {Unsupported(nil), true, Operation},
		"no operation": {Unsupported(nil), false, Answered},
		"empty":        {nil, true, Open},
	} {
		f := newFixture(t, 1)
		f.cfg.Operations = tc.operations
		x := f.submit(Read{})

		f.Hear(0, &message.Answers{ID: f.next().ID, List: [][]byte{tc.answer}}, f.now)

		require.Equal(t, tc.want, x.Outcome(), name)
	}
}

// A block that the client has seen needs no new witnesses, even after a change of members (spec Q5).
func TestSeenBlockNeedsNoWitness(t *testing.T) {
	f := newFixture(t, 1)
	f.submit(Read{})
	f.say(0, f.next(), 5, "a")
	f.SetMembers(membersOf(t, 2, 1, 1, 1, 1))
	x := f.submit(Read{Stale: true})
	m := f.next()

	f.say(0, m, 4, "a")
	f.say(1, m, 5, "a")

	require.Equal(t, Answered, x.Outcome())
}

// Reads share a message only if they trust the same members, and within the limits that replicas enforce (spec Q5).
func TestReadsShareMessages(t *testing.T) {
	from := func(id message.ReplicaID) Read { return Read{Stale: true, From: []message.ReplicaID{id}} }
	long := Read{Query: make([]byte, 1500)}
	for name, tc := range map[string]struct {
		reads []Read
		want  []int // the number of queries in each message
	}{
		"same members":  {[]Read{from(0), from(0)}, []int{2}},
		"other members": {[]Read{from(0), from(1), {Stale: true}}, []int{1, 1, 1}},
		"too long":      {[]Read{long, long}, []int{1, 1}},
		"too many":      {make([]Read, message.BundleMax+1), []int{message.BundleMax, 1}},
	} {
		f := newFixture(t, 1, 1, 1, 1)
		f.cfg.QueryBytes = 2000
		for _, x := range tc.reads {
			f.submit(x)
		}

		var got []int
		for _, p := range f.Output(f.now).Send {
			got = append(got, len(p.Read.Queries))
		}

		require.Equal(t, tc.want, got, name)
	}
}

// A read that is canceled between two rounds is not sent again.
func TestCanceledReadIsNotRepeated(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{})
	f.next()
	f.SetMembers(membersOf(t, 2, 1, 1, 1, 1))
	other := f.submit(Read{})
	f.Cancel(x)
	require.Len(t, f.next().Queries, 1)

	f.Cancel(other)
	f.SetMembers(membersOf(t, 3, 1, 1, 1, 1))
	require.Nil(t, f.next())
}

// A read that the policy would order at once is still sent if it is stale, or if nothing can be ordered. It ends only
// with its answer (spec Q3, Q5).
func TestReadThatCannotBeOrderedIsAttempted(t *testing.T) {
	for name, tc := range map[string]struct {
		stale  bool
		change func(*fixture)
	}{
		"stale":       {true, func(*fixture) {}},
		"suspended":   {false, func(f *fixture) { f.SuspendOrdering(f.now.Add(clock.Second)) }},
		"new members": {false, func(f *fixture) { f.SetMembers(membersOf(t, 2, 1, 1, 1, 1)) }},
	} {
		f := newOrderingFixture(t)
		f.reads(1, "aa  ")
		require.True(t, f.policy.ordering, name)
		tc.change(f)
		before := f.ended

		x := f.submit(Read{Stale: tc.stale})
		require.Equal(t, before, f.ended, name)
		f.round(f.next(), "aaa ")

		require.Equal(t, Answered, x.Outcome(), name)
		require.Equal(t, before+1, f.ended, name)
	}
}

// A read ends once, so canceling it afterwards leaves its answer in place.
func TestCancelKeepsOutcome(t *testing.T) {
	f := newFixture(t, 1)
	x := f.submit(Read{})
	f.round(f.next(), "a")

	f.Cancel(x)

	require.Equal(t, Answered, x.Outcome())
	require.Equal(t, 1, f.ended)
}

// A message whose reads are all canceled is only withdrawn, even if its timeout has passed (spec Q8).
func TestCanceledMessageDoesNotTimeOut(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{})
	m := f.next()
	f.round(m, " a  ")

	f.Cancel(x)

	withdrawal := Parcel{&message.Read{Epoch: 1, ID: m.ID, Hashes: true}, []bool{true, false, true, true}}
	require.Equal(t, Output{Send: []Parcel{withdrawal}}, f.Output(f.now.Add(timeout)))
	require.Zero(t, f.Output(f.now.Add(timeout)))
}

// If too few members answer any one message, the epoch may have ended, and the client asks for the next (spec G11).
func TestSilenceFetchesEpoch(t *testing.T) {
	for _, tc := range []struct {
		first, second string
		want          bool
	}{
		{"abcd", "abcd", false},
		{"a   ", "abcd", true},
		{"abcd", "a   ", true},
	} {
		f := newFixture(t, 1, 1, 1, 1)
		f.submit(Read{})
		first := f.next()
		f.submit(Read{})
		second := f.next()

		f.round(first, tc.first)
		f.round(second, tc.second)

		require.Equal(t, tc.want, f.Output(f.now.Add(timeout)).Fetch, "%+v", tc)
	}
}

// Nobody cancels a probe, so it ends after two rounds, even if reads can no longer be ordered (spec Q3).
func TestProbeEndsWhileOrderingIsSuspended(t *testing.T) {
	f := newOrderingFixture(t)
	f.reads(1, "aa  ")
	f.beginProbe(t)
	before := f.ended

	f.SuspendOrdering(f.now.Add(60 * clock.Second))
	f.round(f.next(), "abcd")
	f.round(f.next(), "efgh")

	require.Nil(t, f.next())
	require.Equal(t, before, f.ended)
}

func TestLongQueueKeepsNoLongAnswers(t *testing.T) {
	for others, want := range map[int]int{queueShort - 1: 1 + shortBytes, queueShort: 0} {
		f := newFixture(t, 1, 1, 1, 1)
		x := f.submit(Read{})
		m := f.next()
		for range others {
			f.submit(Read{})
		}

		long := strings.Repeat("a", shortBytes)
		for member, answer := range []string{long, long, "b", "b"} {
			f.say(member, m, 0, answer)
		}
		f.next()

		require.Equal(t, 1, x.rounds)
		require.Len(t, x.heard, 4)
		require.Len(t, x.heard[0].body, want)
	}
}
