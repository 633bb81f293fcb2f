package turns

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// rig is a schedule whose voters have all confirmed the genesis.
type rig struct {
	*Schedule

	t   *testing.T
	now time.Time
}

func key(i int) message.PublicKey { return message.PublicKey{byte(i + 1)} }

func newRig(t *testing.T, powers ...uint64) *rig {
	r := &rig{new(Schedule), t, time.Unix(1e9, 0).UTC()}
	r.follow(powers...)
	r.confirm()
	return r
}

func (r *rig) follow(powers ...uint64) {
	var list []message.Member
	for i, power := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: key(i), Power: power})
	}
	members, err := message.NewMembers(1, list)
	require.NoError(r.t, err)
	r.Follow(members)
}

// say executes a block in which some voters change their reports.
func (r *rig) say(change func(*Report), voters ...int) {
	for _, i := range voters {
		said := r.Voter(key(i)).Said
		said.Clock = r.now.UnixNano()
		change(&said)
		r.Report(key(i), said, r.now)
	}
	r.Advance(r.now)
}

func (r *rig) state(state byte, voters ...int) {
	r.say(func(p *Report) { p.Proposals, p.State = r.Proposals, message.Digest{state} }, voters...)
}

func (r *rig) confirm()            { r.state(1, 0, 1, 2, 3) }
func (r *rig) claim(voters ...int) { r.say(func(p *Report) { p.Claims = true }, voters...) }
func (r *rig) pass(voters ...int)  { r.say(func(p *Report) { p.Claims = false }, voters...) }

func (r *rig) wait(steps uint8, voters ...int) {
	r.say(func(p *Report) { p.Turn, p.Steps = r.Turn, steps }, voters...)
}

func (r *rig) after(d time.Duration) {
	r.now = r.now.Add(d)
	r.Advance(r.now)
}

func (r *rig) holder() int {
	if v := r.Holder(); v != nil {
		return int(v.Key[0]) - 1
	}
	return -1
}

func (r *rig) propose(voter int, turn uint64) bool {
	return r.Part(key(voter), Part{Place{Label{turn, 0}, 0, 1}, []byte("p")}, r.now) != nil
}

// use has the holders use some turns, and counts those of each.
func (r *rig) use(turns int) map[int]int {
	got := map[int]int{}
	for range turns {
		got[r.holder()]++
		require.True(r.t, r.propose(r.holder(), r.Turn))
		r.confirm()
	}
	return got
}

func TestSharesFollowThePowerOfClaimants(t *testing.T) {
	r := newRig(t, 100, 75, 75, 50, 1)
	r.claim(4)
	require.Equal(t, map[int]int{4: 500}, r.use(500))
	r.claim(0, 3)
	require.InDeltaMapValues(t, map[int]int{0: 1000, 3: 500, 4: 10}, r.use(1510), 1)
	r.claim(1)
	require.InDeltaMapValues(t, map[int]int{0: 100, 1: 75, 3: 50, 4: 1}, r.use(226), 1, "a pause earns no credit")
}

func TestRenewingAClaimKeepsTheDebt(t *testing.T) {
	r := newRig(t, 75, 75, 75, 75, 1)
	r.claim(0, 4)
	got := 0
	for range 152 {
		got += r.use(1)[4]
		if r.holder() != 4 {
			r.pass(4)
			r.claim(4)
		}
	}
	require.Equal(t, 2, got)
}

func TestOnlyTheHolderProposesAndOnlyOnce(t *testing.T) {
	r := newRig(t, 1, 1, 1, 1, 0)
	require.False(t, r.propose(4, r.Turn), "an observer")
	r.claim(1)
	require.False(t, r.propose(0, r.Turn))
	require.False(t, r.propose(1, r.Turn-1))
	require.False(t, r.propose(1, r.Turn+1))
	require.True(t, r.propose(1, r.Turn))
	require.False(t, r.propose(1, r.Turn))

	r.state(1, 0, 1)
	r.state(2, 2)
	require.False(t, r.Lets(key(1)), "no quorum has the same state")
	r.state(1, 3)
	require.Equal(t, 1, r.holder())
	r.claim(2)
	r.pass(1)
	require.Equal(t, 2, r.holder())
	r.claim(0)
	r.follow(1, 1, 0, 1, 1)
	r.after(0)
	require.Equal(t, 0, r.holder(), "the holder is no longer a voter")
}

func TestOpenTurn(t *testing.T) {
	r := newRig(t, 1, 1, 1, 1)
	stale := r.Turn
	r.after(openFor)
	require.False(t, r.propose(3, stale))
	require.Equal(t, r.now, r.Time)
	require.True(t, r.propose(3, r.Turn))
	require.False(t, r.propose(2, r.Turn))
	r.claim(2)
	r.confirm()
	require.False(t, r.propose(3, r.Turn), "the fastest voter cannot overtake a claimant")
}

func TestUnusedTurnsBecomeRare(t *testing.T) {
	r := newRig(t, 1, 1, 1, 1)
	r.claim(3)
	for _, tenths := range []int{64, 128, 256, 512, 1024, 2048, 2048} {
		r.wait(255, 0)
		r.wait(patience-1, 1, 2)
		require.Equal(t, 3, r.holder(), "one voter cannot end a turn")
		r.wait(patience, 1)
		require.False(t, r.Voter(key(3)).Said.Claims, "a voter that has crashed must not get another")
		r.claim(3)
		rest := time.Duration(tenths) * time.Second / 10
		require.Equal(t, r.now.Add(rest), r.Advance(r.now))
		r.after(rest - 1)
		require.False(t, r.Lets(key(3)))
		r.after(1)
	}
	r.use(2)
	require.EqualValues(t, missesMax-2, r.Voter(key(3)).Misses)
}

func TestTimeoutGrowsOnceACorrectVoterMisses(t *testing.T) {
	r := newRig(t, 1, 1, 1, 1)
	r.claim(0, 1, 2)
	for range 3 {
		r.wait(patience, 0, 1)
	}
	require.Equal(t, 2, r.holder())
	r.wait(patience+1, 0, 1)
	require.Equal(t, -1, r.holder())
}

func TestSlowHolderRests(t *testing.T) {
	for waiting, rests := range map[int]bool{1: true, 4: false} {
		for _, end := range []func(*rig){func(r *rig) { r.use(1) }, func(r *rig) { r.pass(0) }} {
			r := newRig(t, 75, 75, 75, 75, 1)
			r.claim(0, waiting)
			r.wait(patience-1, 1, 2)
			end(r)
			require.Equal(t, rests, r.Voter(key(0)).Rests.Equal(r.now.Add(Wait(patience))))
		}
	}
}

func TestRestsEndWhenClocksAreSetBack(t *testing.T) {
	r := newRig(t, 1, 1, 1, 1)
	r.claim(3)
	r.wait(patience, 0, 1)
	r.claim(3)
	early := func(p *Report) { p.Clock -= int64(time.Hour) }
	r.say(early, 2, 3)
	require.Equal(t, -1, r.holder())
	r.say(early, 1)
	require.Equal(t, 3, r.holder())
}

func TestContradiction(t *testing.T) {
	r, own := newRig(t, 1, 1, 1, 1), message.Digest{2}
	require.True(t, r.propose(0, r.Turn))
	r.state(3, 0)
	require.False(t, r.Contradicts(own, 0), "the others have reported an earlier state")
	r.state(4, 1)
	require.True(t, r.Contradicts(own, 0))
	require.False(t, r.Contradicts(own, 1), "another generation")
}

// The parts arrive in any order, some twice, after one of an abandoned proposal, and the replica restarts between them.
func TestAssembly(t *testing.T) {
	for seed := range uint64(50) {
		r, rng := newRig(t, 1, 1, 1, 1), rand.New(rand.NewPCG(seed, 0))
		want := make([]byte, 200+rng.IntN(500))
		for i := range want {
			want[i] = byte(rng.Uint32())
		}
		ops := Split(Label{r.Turn, 1}, want, 100)
		require.Len(t, ops[0], 100)
		ops = append(ops, ops[0], ops[1])
		rng.Shuffle(len(ops), func(i, j int) { ops[i], ops[j] = ops[j], ops[i] })
		var got []byte
		for _, op := range append(Split(Label{r.Turn, 2}, make([]byte, len(want)), 100)[:1], ops...) {
			part, ok := ParsePart(op)
			require.True(t, ok)
			got = append(got, r.Part(key(2), part, r.now)...)
			text, err := json.Marshal(r.Schedule)
			require.NoError(t, err)
			r.Schedule = new(Schedule)
			require.NoError(t, json.Unmarshal(text, r.Schedule))
		}
		require.Equal(t, want, got)
	}
}

func TestAssemblyIsBounded(t *testing.T) {
	var a Assembly
	for i := range uint16(33) {
		require.Nil(t, a.add(Part{Place{Index: i, Count: 33}, make([]byte, 1<<20)}))
	}
	require.Len(t, a.Parts, 32)
}

func FuzzOperations(f *testing.F) {
	f.Add(Report{Turn: 1, Steps: 255, Claims: true, Clock: -1}.Encode())
	for _, at := range []Place{{Label{Turn: 1}, 0, 1}, {Label{Turn: 1}, 1, 1}, {Label{Turn: 1}, 0, 0}} {
		f.Add(Part{at, []byte("p")}.Encode())
	}
	f.Fuzz(func(t *testing.T, op []byte) {
		r := newRig(t, 1, 1, 1, 1)
		if report, ok := ParseReport(op); ok {
			r.Report(key(0), report, r.now)
			require.True(t, r.Confirms(message.Digest{1}))
		}
		if part, ok := ParsePart(op); ok {
			got := r.Part(key(0), part, r.now)
			require.True(t, got == nil || bytes.Equal(got, part.Bytes))
		}
		r.after(time.Second)
	})
}
