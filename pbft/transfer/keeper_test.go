package transfer_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

const unit = 1 << 20 // bytes of log that justify a snapshot in these tests

// keeper is a replica that makes snapshots.
type keeper struct {
	*transfer.Keeper
	t     require.TestingT
	id    message.ReplicaID
	root  func(message.Seq) message.Digest
	holds *message.Holds // as the others know it

	signed  []*message.Snapshot
	removed []message.Seq
	stored  []*message.SnapshotCert
	differ  []transfer.Difference

	writing message.Seq
	takes   float64 // seconds for a snapshot
	until   float64 // when the snapshot that is being written is complete
	made    int
}

func newKeeper(t require.TestingT, n, i int, cfg transfer.KeeperConfig) *keeper {
	cfg.Members, cfg.Interval = members(t, n), interval
	if cfg.Least == 0 {
		cfg.Least = unit
	}
	cfg.Self = cfg.Members.At(i).ID
	return &keeper{Keeper: transfer.NewKeeper(cfg, nil, nil), t: t, id: cfg.Self, root: rootOf}
}

func rootOf(seq message.Seq) message.Digest {
	return message.Digest{byte(seq / interval), byte(seq / interval >> 8), 1}
}

// turn carries out the Keeper's output and returns the votes that it has sent.
func (k *keeper) turn() (votes []*message.Snapshot) {
	out := k.Output()
	for _, v := range out.Sign {
		v.Signer, v.Sig = k.id, []byte{byte(k.id)}
		votes = append(votes, &v)
		k.Vote(&v)
	}
	k.signed = append(k.signed, votes...)
	k.stored = append(k.stored, out.Store...)
	k.removed = append(k.removed, out.Remove...)
	k.differ = append(k.differ, out.Differ...)
	for _, d := range out.Differ {
		require.Greater(k.t, len(d.Votes), 1)
	}
	if len(out.Sign) > 0 {
		votes = append(votes, k.turn()...)
	}
	return votes
}

// make begins and completes a snapshot at a checkpoint.
func (k *keeper) make(at transfer.Mark) {
	require.True(k.t, k.Checkpoint(at), "no snapshot at %d", at.Seq)
	k.Written(at.Seq, k.root(at.Seq), 1)
	k.turn()
}

func (k *keeper) vote(member int, seq message.Seq, root message.Digest) {
	k.Vote(&message.Snapshot{Seq: seq, Root: root, Signer: message.ReplicaID(10 + member), Sig: []byte{1}})
	k.turn()
}

// cluster simulates Keepers with disks of different speeds under load. A step is one checkpoint.
type cluster struct {
	list   []*keeper
	log    uint64
	time   float64
	number message.Seq
	past   []uint64 // length of the log at each checkpoint
}

func (c *cluster) step(bytes uint64, seconds float64) {
	c.number++
	c.log += bytes
	c.time += seconds
	c.past = append(c.past, c.log)
	for _, k := range c.list {
		if k.writing > 0 && k.until <= c.time {
			k.Written(k.writing, k.root(k.writing), unit)
			k.writing = 0
		}
		if k.Checkpoint(transfer.Mark{Seq: c.number * interval, Bytes: c.log}) {
			k.writing, k.until = c.number*interval, c.time+k.takes
			k.made++
		}
		k.Stable((c.number - 1) * interval)
		c.send(k.turn())
	}
	for _, k := range c.list {
		k.holds = k.Holds(1)
		for _, other := range c.list {
			c.send(k.Votes(other.holds))
			for i := range k.holds.Snapshots {
				other.Certificate(&k.holds.Snapshots[i])
			}
		}
	}
}

func (c *cluster) send(votes []*message.Snapshot) {
	for _, v := range votes {
		for _, k := range c.list {
			k.Vote(v)
			k.turn()
		}
	}
}

// uncompacted returns the length of a replica's log above its older certified snapshot.
func (c *cluster) uncompacted(k *keeper) float64 {
	if s := k.Holds(1).Snapshots; len(s) == 2 {
		return float64(c.log-c.past[s[1].Seq/interval-1]) / unit
	}
	return float64(c.log) / unit
}

// Replicas whose disk speeds differ a hundredfold still make snapshots of the same blocks, so that each gets certified
// ones and can compact its log (spec C3).
func TestThreeDisksOfVeryDifferentSpeed(t *testing.T) {
	longtest.Slow(t)
	loads := map[string]func(i int) float64{ // in units, each of which takes a second
		"steady":             func(int) float64 { return 0.25 },
		"heavy":              func(int) float64 { return 2 },
		"bursts":             func(i int) float64 { return float64(1+i%5/4*500) / 500 },
		"light, then heavy":  func(i int) float64 { return []float64{0.001, 1, 1, 1}[i/600] },
		"heavy, then little": func(i int) float64 { return []float64{1, 0.1}[i/1000] },
	}
	speeds := [][4]float64{{0.2, 1, 4, 16}, {0.1, 0.1, 0.1, 0.1}, {0.2, 0.2, 0.2, 5}, {5, 6, 7, 8}, {40, 50, 60, 70}, {0.1, 50, 60, 70}}
	for name, load := range loads {
		for _, disks := range longtest.Pick(speeds[:1], speeds) {
			t.Run(fmt.Sprint(name, disks), func(t *testing.T) {
				c := &cluster{}
				for i := range disks {
					k := newKeeper(t, 4, i, transfer.KeeperConfig{})
					k.takes = disks[i]
					c.list = append(c.list, k)
				}
				worst := 0.0
				for i := range 2000 {
					bytes := load(i)
					c.step(uint64(bytes*unit), bytes)
					for _, k := range c.list {
						if i >= 1500 {
							worst = max(worst, c.uncompacted(k))
						}
						n, votes, _ := k.Load()
						require.LessOrEqual(t, n, 4)
						require.LessOrEqual(t, votes, 16)
					}
				}
				require.LessOrEqual(t, worst, 40+6*slices.Max(disks[:]))
				for _, k := range c.list {
					require.Empty(t, k.differ)
					require.LessOrEqual(t, float64(k.made), float64(c.log)/unit+1, "more was written than the log has")
				}
			})
		}
	}
}

func TestASnapshotIsWorthItsLog(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{Every: 3 * interval})
	require.False(t, k.Checkpoint(transfer.Mark{Seq: 4 * interval, Bytes: unit - 1}), "too short a log")
	require.True(t, k.Checkpoint(transfer.Mark{Seq: 8 * interval, Bytes: unit}))
	require.False(t, k.Checkpoint(transfer.Mark{Seq: 16 * interval, Bytes: 9 * unit}), "one is being written")
	k.Written(8*interval, rootOf(8*interval), 10*unit)
	require.False(t, k.Checkpoint(transfer.Mark{Seq: 32 * interval, Bytes: 11*unit - 1}), "the log is shorter than the state")
	require.True(t, k.Checkpoint(transfer.Mark{Seq: 64 * interval, Bytes: 11 * unit}))
	k.Failed(64 * interval)
	require.False(t, k.Checkpoint(transfer.Mark{Seq: 66 * interval, Bytes: 90 * unit}), "too few blocks")
	require.True(t, k.Checkpoint(transfer.Mark{Seq: 68 * interval, Bytes: 90 * unit}), "one that failed is no obstacle")
}

func TestSnapshotsAreRareOnlyWhileNobodyElseHasThem(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{})
	var made []message.Seq
	for number := message.Seq(1); number <= 160; number++ {
		if !k.Checkpoint(transfer.Mark{Seq: number * interval, Bytes: uint64(number) * unit}) {
			continue
		}
		made = append(made, number)
		k.Written(number*interval, rootOf(number*interval), 1)
		if number >= 64 {
			k.vote(1, number*interval, rootOf(number*interval))
			k.vote(2, number*interval, rootOf(number*interval))
		}
	}
	require.Equal(t, []message.Seq{1, 2, 4, 8, 16, 32, 64}, made[:7])
	require.Equal(t, []message.Seq{156, 157, 158, 159, 160}, made[len(made)-5:])
}

// A replica votes for a snapshot only when the checkpoint two intervals later is stable, which a diverged replica never
// reaches (spec C3).
func TestASnapshotCountsTwoIntervalsLater(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{})
	k.make(transfer.Mark{Seq: interval, Bytes: unit})
	k.Stable(3*interval - 1)
	require.Empty(t, k.turn())
	k.Stable(3 * interval)
	require.Equal(t, []*message.Snapshot{{Seq: interval, Root: rootOf(interval), Signer: 10, Sig: []byte{10}}}, k.turn())
	k.Stable(9 * interval)
	require.Empty(t, k.turn(), "it is signed once")
	require.Equal(t, k.signed, k.Votes(nil), "and repeated")
	require.Equal(t, k.signed, k.Votes(&message.Holds{First: 1}))
	require.Empty(t, k.Votes(&message.Holds{Snapshots: []message.SnapshotCert{{Seq: interval}}}), "to those who need it")
}

// A learner signs nothing, and the votes of others certify its snapshots (spec R4).
func TestALearnersSnapshotCountsByTheVotesOfOthers(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{Learner: true})
	k.make(transfer.Mark{Seq: interval, Bytes: unit})
	k.Stable(9 * interval)
	require.Empty(t, k.turn())
	k.vote(1, interval, rootOf(interval))
	k.vote(2, interval, rootOf(interval))
	require.Len(t, k.Holds(1).Snapshots, 1)
	require.Empty(t, k.signed)
}

func TestAnUnfinishedSnapshotIsNotOffered(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{})
	require.True(t, k.Checkpoint(transfer.Mark{Seq: interval, Bytes: unit}))
	k.vote(1, interval, rootOf(interval))
	k.vote(2, interval, rootOf(interval))
	require.Equal(t, &message.Holds{First: 7}, k.Holds(7), "others have it, and this replica does not yet")
	k.Written(interval, rootOf(interval), unit)
	k.turn()
	require.Len(t, k.Holds(7).Snapshots, 1, "their votes were not lost")
	require.Equal(t, []message.CertVote{{Signer: 11, Seq: interval, Sig: []byte{1}}, {Signer: 12, Seq: interval, Sig: []byte{1}}}, k.stored[0].Votes)
}

func TestASnapshotThatCannotBeReadIsNotOffered(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{})
	require.True(t, k.Checkpoint(transfer.Mark{Seq: interval, Bytes: unit}))
	k.Failed(interval)
	for i := 1; i < 4; i++ {
		k.vote(i, interval, rootOf(interval))
	}
	k.Stable(9 * interval)
	require.Empty(t, k.turn())
	require.Empty(t, k.Holds(7).Snapshots)
}

func TestTwoProgramsWriteOneStateDifferently(t *testing.T) {
	k := newKeeper(t, 7, 0, transfer.KeeperConfig{})
	k.make(transfer.Mark{Seq: interval, Bytes: unit})
	k.Stable(3 * interval)
	k.turn()
	other := message.Digest{77}
	k.vote(3, interval, other)
	require.Len(t, k.differ, 1)
	k.vote(4, interval, other)
	require.Len(t, k.differ, 1, "nothing new")
	k.vote(5, interval, other)
	require.Len(t, k.differ, 2, "f+1 members agree, so that a correct one has it")
	require.Empty(t, k.Holds(1).Snapshots)
	var signers []message.ReplicaID
	for _, v := range k.differ[1].Votes {
		if v.Root == other {
			signers = append(signers, v.Signer)
		}
	}
	require.Equal(t, []message.ReplicaID{13, 14, 15}, signers)
	k.vote(1, interval, rootOf(interval))
	k.vote(2, interval, rootOf(interval))
	require.Len(t, k.Holds(1).Snapshots, 1, "both are certified")
}

// Spec S6: the vote with which f+1 members differ from this replica is reported, even if they differ from each other.
func TestScatteredDissentIsReported(t *testing.T) {
	k := newKeeper(t, 7, 0, transfer.KeeperConfig{})
	k.make(transfer.Mark{Seq: interval, Bytes: unit})
	k.Stable(3 * interval)
	k.turn()
	k.vote(3, interval, message.Digest{77})
	k.vote(4, interval, message.Digest{78})
	require.Len(t, k.differ, 2)
	require.False(t, k.differ[1].Outvoted)

	k.vote(5, interval, message.Digest{77})
	require.Len(t, k.differ, 3)
	require.True(t, k.differ[2].Outvoted)

	k.vote(6, interval, message.Digest{78})
	require.Len(t, k.differ, 3, "nothing new")
}

// Spec S6: dissent that arrives while the snapshot is written is reported too. A faulty member has voted for this
// replica's root, so that the replica's own vote is nothing new.
func TestEarlyDissentIsReported(t *testing.T) {
	k := newKeeper(t, 7, 0, transfer.KeeperConfig{})
	require.True(t, k.Checkpoint(transfer.Mark{Seq: interval, Bytes: unit}))
	for i := 1; i <= 5; i++ {
		k.vote(i, interval, message.Digest{77})
	}
	k.vote(6, interval, rootOf(interval))

	k.Written(interval, rootOf(interval), 1)
	k.turn()

	require.True(t, k.differ[len(k.differ)-1].Outvoted)
}

// Whatever faulty members send, the Keeper stores one vote per member for each local snapshot.
func TestVotesOfFaultyMembersAreBounded(t *testing.T) {
	k := newKeeper(t, 4, 0, transfer.KeeperConfig{})
	k.make(transfer.Mark{Seq: interval, Bytes: unit})
	for i := range 1000 {
		k.vote(1, message.Seq(i)*interval, message.Digest{9, byte(i), byte(i >> 8)})
		k.vote(1, interval, message.Digest{8, byte(i), byte(i >> 8)})
		k.vote(50+i, interval, rootOf(interval))
		k.Vote(&message.Snapshot{Epoch: 1, Seq: interval, Root: rootOf(interval), Signer: 12})
	}
	_, votes, _ := k.Load()
	require.Equal(t, 1, votes)
	require.Empty(t, k.Holds(1).Snapshots)
	require.LessOrEqual(t, len(k.differ), 1)
}

// certified returns a Keeper with a certified snapshot at each of the given checkpoints.
func certified(t *testing.T, cfg transfer.KeeperConfig, numbers ...message.Seq) *keeper {
	k := newKeeper(t, 4, 0, cfg)
	for _, n := range numbers {
		k.make(transfer.Mark{Seq: n * interval, Bytes: uint64(n) * unit})
		k.vote(1, n*interval, rootOf(n*interval))
		k.vote(2, n*interval, rootOf(n*interval))
	}
	return k
}

func TestTwoCertifiedSnapshotsStayAndANewerOne(t *testing.T) {
	k := certified(t, transfer.KeeperConfig{}, 8, 16, 32)
	require.Equal(t, []message.Seq{8 * interval}, k.removed)
	k.make(transfer.Mark{Seq: 64 * interval, Bytes: 64 * unit})
	k.make(transfer.Mark{Seq: 128 * interval, Bytes: 128 * unit})
	require.Equal(t, []message.Seq{8 * interval, 64 * interval}, k.removed)
	k.vote(3, 128*interval, rootOf(128*interval))
	k.vote(1, 128*interval, rootOf(128*interval))
	require.Equal(t, []message.Seq{8 * interval, 64 * interval, 16 * interval}, k.removed)
	var held []message.Seq
	for _, c := range k.Holds(1).Snapshots {
		held = append(held, c.Seq)
	}
	require.Equal(t, []message.Seq{128 * interval, 32 * interval}, held, "the newest first")
}

func TestLogRetention(t *testing.T) {
	const all = message.Seq(1 << 40)
	keep := transfer.KeeperConfig{KeepBytes: 16 * unit}
	after := func(k *keeper, number message.Seq) *keeper {
		k.Checkpoint(transfer.Mark{Seq: number * interval, Bytes: uint64(number) * unit})
		return k
	}
	require.Zero(t, after(certified(t, keep), 99).KeepFrom(all), "nothing is certified: nothing is cut")
	require.Zero(t, after(certified(t, keep, 8), 99).KeepFrom(all), "nor with one that may become unreadable")
	require.Zero(t, after(certified(t, transfer.KeeperConfig{}, 8, 16), 99).KeepFrom(all), "KeepBytes 0 keeps all")
	require.Zero(t, certified(t, keep, 8, 16).KeepFrom(all), "the newest bytes stay")
	k := after(certified(t, keep, 8, 16), 99)
	require.EqualValues(t, 8*interval, k.KeepFrom(all), "the older certified snapshot")
	require.EqualValues(t, 5*interval, k.KeepFrom(5*interval), "where the application resumes")
	k = after(certified(t, keep, 32, 64), 65)
	require.EqualValues(t, 32*interval, k.KeepFrom(all))
	k = certified(t, transfer.KeeperConfig{KeepBytes: 64 * unit}, 8, 16, 32, 64, 128)
	require.EqualValues(t, 64*interval, k.KeepFrom(all))
	k = certified(t, transfer.KeeperConfig{KeepBytes: 100 * unit}, 8, 16, 32, 64, 128)
	require.EqualValues(t, 16*interval, k.KeepFrom(all), "the newest bytes begin at 28, and 16 is the last mark below")
}

// A replica restarts below its newest snapshot, which is not certified yet. It executes those blocks again, but does
// not make the same snapshot twice.
func TestSnapshotIsWrittenOnce(t *testing.T) {
	here := []transfer.Own{{Seq: 16 * interval, Root: rootOf(16 * interval), Size: 1}}
	cfg := transfer.KeeperConfig{Members: members(t, 4), Self: 10, Interval: interval, Least: unit}
	k := transfer.NewKeeper(cfg, here, []transfer.Mark{{Seq: 1}, {Seq: 12 * interval, Bytes: 12 * unit}})
	for number := message.Seq(13); number <= 16; number++ {
		require.False(t, k.Checkpoint(transfer.Mark{Seq: number * interval, Bytes: uint64(number) * unit}), number)
	}
	require.True(t, k.Checkpoint(transfer.Mark{Seq: 32 * interval, Bytes: 32 * unit}))
}

// The log is compacted only after the certificate of the snapshot that replaces it is durable (spec R1).
func TestCompactionWaitsForDurableCertificate(t *testing.T) {
	k := certified(t, transfer.KeeperConfig{KeepBytes: 16 * unit}, 8, 16)
	k.make(transfer.Mark{Seq: 64 * interval, Bytes: 64 * unit})
	require.EqualValues(t, 8*interval, k.KeepFrom(1<<40))
	for _, member := range []message.ReplicaID{11, 13} {
		k.Vote(&message.Snapshot{Seq: 64 * interval, Root: rootOf(64 * interval), Signer: member})
	}
	require.Zero(t, k.KeepFrom(1<<40))
	require.Len(t, k.Output().Store, 1)
	require.EqualValues(t, 16*interval, k.KeepFrom(1<<40))
}

func TestAKeeperStartsAgain(t *testing.T) {
	k := certified(t, transfer.KeeperConfig{KeepBytes: 16 * unit}, 8, 16)
	k.make(transfer.Mark{Seq: 32 * interval, Bytes: 32 * unit})
	here := []transfer.Own{
		{Seq: 8 * interval, Root: rootOf(8 * interval), Size: 1, Cert: k.stored[0]},
		{Seq: 16 * interval, Root: rootOf(16 * interval), Size: 1, Cert: k.stored[1]},
		{Seq: 32 * interval, Root: rootOf(32 * interval), Size: 1},
	}
	log := []transfer.Mark{{Seq: 1, Bytes: 0}, {Seq: 30 * interval, Bytes: 30 * unit}, {Seq: 40 * interval, Bytes: 40 * unit}}
	cfg := transfer.KeeperConfig{Members: members(t, 4), Self: 10, Interval: interval, Least: unit, KeepBytes: 5 * unit}
	again := &keeper{Keeper: transfer.NewKeeper(cfg, here, log), t: t, id: 10, root: rootOf}
	require.Len(t, again.Holds(1).Snapshots, 2)
	require.EqualValues(t, 8*interval, again.KeepFrom(1<<40))
	again.Stable(34 * interval)
	require.Len(t, again.turn(), 1, "what is not certified is signed again")
	again.vote(2, 32*interval, rootOf(32*interval))
	require.Equal(t, []message.Seq{8 * interval}, again.removed)
	require.False(t, again.Checkpoint(transfer.Mark{Seq: 41 * interval, Bytes: 41*unit - 2}), "too short a log in its span")
	require.True(t, again.Checkpoint(transfer.Mark{Seq: 48 * interval, Bytes: 41*unit - 1}), "its span began before the start")
}

// For random inputs, every offered snapshot is certified and present, the log is compacted only below it, and memory
// stays bounded.
func TestKeeperAtRandom(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := newKeeper(t, 4, 0, transfer.KeeperConfig{KeepBytes: uint64(rapid.IntRange(0, 20).Draw(t, "keep")) * unit})
		at, writing, floor := transfer.Mark{}, message.Seq(0), message.Seq(0)
		seqs := rapid.Custom(func(t *rapid.T) message.Seq {
			return max(1, at.Seq/interval-message.Seq(rapid.IntRange(0, 9).Draw(t, "back"))) * interval
		})
		t.Repeat(map[string]func(*rapid.T){
			"checkpoint": func(t *rapid.T) {
				at.Seq, at.Bytes = at.Seq+interval, at.Bytes+uint64(rapid.IntRange(0, 3*unit).Draw(t, "bytes"))
				if k.Checkpoint(at) {
					require.Zero(t, writing, "two at a time")
					writing = at.Seq
				}
			},
			"written": func(t *rapid.T) {
				if rapid.IntRange(0, 5).Draw(t, "fails") == 0 {
					k.Failed(writing)
				} else {
					k.Written(writing, rootOf(writing), unit)
				}
				writing = 0
			},
			"stable": func(t *rapid.T) { k.Stable(seqs.Draw(t, "seq")) },
			"vote": func(t *rapid.T) {
				seq := seqs.Draw(t, "seq")
				root := rapid.SampledFrom([]message.Digest{rootOf(seq), rootOf(seq), {1}}).Draw(t, "root")
				k.vote(rapid.IntRange(1, 4).Draw(t, "member"), seq, root)
			},
			"": func(t *rapid.T) {
				k.turn()
				n, votes, marks := k.Load()
				require.LessOrEqual(t, n, 4)
				require.LessOrEqual(t, votes, 4*4)
				require.LessOrEqual(t, marks, 18)
				held := k.Holds(1).Snapshots
				for i, c := range held {
					require.NotContains(t, k.removed, c.Seq)
					require.Equal(t, rootOf(c.Seq), c.Root)
					require.GreaterOrEqual(t, len(c.Votes), 2)
					require.True(t, slices.IsSortedFunc(c.Votes, func(a, b message.CertVote) int { return int(a.Signer) - int(b.Signer) }))
					require.True(t, i == 0 || held[i-1].Seq > c.Seq)
				}
				from := k.KeepFrom(at.Seq)
				require.GreaterOrEqual(t, from, floor, "what was cut is needed again")
				floor = from
				if from > 0 {
					require.Len(t, held, 2)
					require.LessOrEqual(t, from, held[1].Seq)
				}
			},
		})
	})
}
