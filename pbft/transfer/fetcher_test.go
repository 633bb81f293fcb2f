package transfer_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// one returns a simulation of four members in which all sources have one snapshot of n chunks.
func one(t *testing.T, n int) (*simulation, *held) {
	w := newSimulation(t, 4, 1, 300*interval)
	h := newHeld(w.members, 320*interval, 1, chunks(0, n)...)
	w.give(h, w.sources...)
	return w, h
}

func TestChunksComeFromAllSourcesAndOnce(t *testing.T) {
	longtest.Slow(t)
	w, h := one(t, 40)
	w.linkAll()
	require.True(t, w.run(10*second))
	require.Equal(t, h.Cert.Root, w.done.Manifest.Root())
	require.Len(t, w.written, 40)
	require.Equal(t, 41, w.asked, "the manifest and each chunk once")
	require.Empty(t, w.byzantine)
}

func TestNobodyHasASnapshotYet(t *testing.T) {
	w := newSimulation(t, 4, 1, 300*interval)
	w.linkAll()
	require.False(t, w.run(100*second))
	require.Zero(t, w.asked)
	w.give(newHeld(w.members, 320*interval, 1, 1, 2), w.sources[2])
	require.True(t, w.run(10*second), "it does not wait indefinitely")
}

func TestNoDownloadWhileBlocksAreOffered(t *testing.T) {
	for name, c := range map[string]struct {
		first   [3]message.Seq // the first block of each source; 0 for one that sends no HOLDS
		next    message.Seq
		fetches bool
	}{
		"behind by one block":                    {[3]message.Seq{1, 1, 1}, 320 * interval, false},
		"behind by one interval":                 {[3]message.Seq{1, 1, 1}, 319 * interval, false},
		"behind by one log":                      {[3]message.Seq{1, 1, 1}, 1, false},
		"the next block is the first one there":  {[3]message.Seq{50, 50, 50}, 50, false},
		"the next block was just cut":            {[3]message.Seq{51, 51, 51}, 50, true},
		"one member has the next block":          {[3]message.Seq{1, 51, 51}, 50, true},
		"f+1 members have the block":             {[3]message.Seq{1, 50, 51}, 50, false},
		"members without HOLDS have all":         {[3]message.Seq{0, 0, 51}, 50, false},
		"one member without HOLDS may be faulty": {[3]message.Seq{0, 51, 51}, 50, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := one(t, 2)
			w.next = c.next
			w.f.Needs(c.next)
			for i, s := range w.sources {
				s.first = c.first[i]
			}
			w.linkAll()
			require.Equal(t, c.fetches, w.run(60*second))
		})
	}
}

// Members offer blocks that never arrive, for example because they cannot read them. After a timeout the replica
// downloads a snapshot instead (spec C7).
func TestOffersOfBlocksTimeOut(t *testing.T) {
	w, _ := one(t, 2)
	for _, s := range w.sources {
		s.first = 1
	}
	w.linkAll()
	for range 20 { // the replica makes slow progress from blocks
		require.False(t, w.run(200*second))
		w.f.Executed()
		w.turn()
	}
	require.Zero(t, w.asked)
	require.True(t, w.run(400*second))
}

// The first links to come up lead to members with compacted logs. The replica waits for the other links before it
// downloads a snapshot.
func TestNoDownloadBeforeLinksAreUp(t *testing.T) {
	w, _ := one(t, 2)
	w.sources[1].first, w.sources[2].first = 1, 1
	w.link(w.sources[0])
	require.False(t, w.run(second))
	w.linkAll()
	require.False(t, w.run(60*second))
	require.Zero(t, w.asked)
}

func TestTheOnlySourceVanishes(t *testing.T) {
	w, old := one(t, 8)
	w.sources[0].has, w.sources[1].has = nil, nil
	newer := newHeld(w.members, 330*interval, 1, chunks(20, 8)...)
	w.give(newer, w.sources[0])
	left := 5
	w.sources[0].answer = func(_ *held, _ uint32, data []byte) ([]byte, bool) {
		left--
		return data, left > 0
	}
	w.linkAll()
	require.False(t, w.run(20*second))
	require.Equal(t, []message.Seq{330 * interval}, w.opens)
	w.unlink(w.sources[0])
	require.True(t, w.run(100*second), "another has an older state")
	require.Equal(t, old.Cert.Root, w.done.Cert.Root)
}

// A Byzantine member withholds its votes, so that only it has certificates for the newest snapshots, and then serves
// none of them. That neither delays the start of a download nor disturbs one in progress.
func TestNewerSnapshotsOfFaultyMemberOnly(t *testing.T) {
	longtest.Slow(t)
	for _, late := range []bool{false, true} {
		w, h := one(t, 40)
		faulty := w.sources[0]
		faulty.answer = silent
		for _, s := range w.sources {
			s.delay = func() clock.Duration { return second / 2 }
		}
		newer := func() {
			for k := range message.Seq(9) {
				w.give(newHeld(w.members, (330+k)*interval, 1, chunks(3, 8)...), faulty)
			}
		}
		if !late {
			newer()
		}
		w.linkAll()
		if late {
			for len(w.written) == 0 {
				require.False(t, w.run(100*clock.Millisecond))
			}
			newer()
		}
		require.True(t, w.run(30*second), "late: %v", late)
		require.Equal(t, h.Cert.Root, w.done.Cert.Root)
	}
}

// The only member with the newest snapshot forges a part of it, and is not used as a source again.
func TestTheOnlySourceForgesAChunk(t *testing.T) {
	w, _ := one(t, 8)
	w.sources[0].has, w.sources[1].has = nil, nil
	w.give(newHeld(w.members, 330*interval, 1, chunks(20, 8)...), w.sources[0])
	w.sources[0].answer = lying
	w.linkAll()
	require.True(t, w.run(10*second), "another has an older state")
}

func TestOneChunkIsWithheldPermanently(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 30)
	w.sources[0].answer = func(_ *held, part uint32, data []byte) ([]byte, bool) { return data, part != 7 }
	w.linkAll()
	require.True(t, w.run(10*second), "others have it")
}

// A peer claims to be far ahead and then retracts the claim. That must not keep the replica from catching up, as it did
// in CVE-2025-24371.
func TestClaimsThatRiseAndFallHoldNothingUp(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 30)
	w.raiseAndLower(w.sources[0])
	w.linkAll()
	require.True(t, w.run(10*second))
}

// Three of seven members were wiped. Two of them offer all blocks from the start, which is no more voting power than
// faulty members may have, so the third still downloads a snapshot.
func TestOthersThatAreBehindHaveNoBlocks(t *testing.T) {
	w := newSimulation(t, 7, 1, 300*interval)
	w.give(newHeld(w.members, 320*interval, 1, 1, 2), w.sources[2:]...)
	w.sources[0].first, w.sources[0].stable = 1, 0
	w.sources[1].first, w.sources[1].stable = 1, 0
	w.sources[2].first = 1 // faulty, or it never compacts
	w.linkAll()
	require.True(t, w.run(10*second))
}

func TestSlowBlocksDoNotPreventDownload(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 30)
	w.sources[0].first = 1 // and it does serve blocks, one per second
	w.every(second, func() {
		w.next++
		if w.done == nil {
			w.f.Needs(w.next)
			w.turn()
		}
	})
	w.linkAll()
	require.True(t, w.run(10*second))
}

// Sources keep two snapshots, so they remove the one that is being downloaded when newer ones are certified. The
// fetcher switches to a newer one.
func TestSourcesRemoveTheSnapshotDuringDownload(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 40)
	for _, s := range w.sources {
		s.delay = func() clock.Duration { return 4 * second }
	}
	w.linkAll()
	for len(w.written) == 0 {
		require.False(t, w.run(100*clock.Millisecond))
	}
	w.give(newHeld(w.members, 330*interval, 1, chunks(0, 40)...), w.sources...)
	require.False(t, w.run(2500*clock.Millisecond))
	require.Equal(t, []message.Seq{320 * interval}, w.opens, "one newer is no reason to leave it")
	w.give(newHeld(w.members, 340*interval, 1, chunks(8, 40)...), w.sources...)
	require.True(t, w.run(60*second))
	require.EqualValues(t, 340*interval, w.done.Cert.Seq)
	for d, times := range w.written {
		require.Equal(t, 1, times, "chunk %v is in both states and was fetched again", d)
	}
}

func TestAChunkThatCannotBeReadComesFromOthers(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 30)
	for i, s := range w.sources {
		s.answer = func(_ *held, part uint32, data []byte) ([]byte, bool) {
			if part%3 == uint32(i) {
				return nil, true // damaged on its disk, so it answers that it does not have the part
			}
			return data, true
		}
	}
	w.linkAll()
	require.True(t, w.run(60*second))
	require.Empty(t, w.byzantine)
}

func TestSourceOfForgedChunkIsDropped(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 30)
	asked := 0
	w.sources[1].answer = func(h *held, part uint32, data []byte) ([]byte, bool) {
		asked++
		return lying(h, part, data)
	}
	w.linkAll()
	require.True(t, w.run(10*second))
	require.Equal(t, []message.ReplicaID{w.sources[1].id}, w.byzantine)
	require.LessOrEqual(t, asked, 8)
}

// A manifest that does not match the certificate is refused, even if all its chunks are available.
func TestAManifestIsComparedWithItsCertificate(t *testing.T) {
	w, _ := one(t, 3)
	for i := range w.sources {
		w.sources[i].answer = func(_ *held, part uint32, data []byte) ([]byte, bool) {
			data = slices.Clone(data)
			if part == 0 {
				data[50]++ // of the digest of the application's state
			}
			return data, true
		}
	}
	w.linkAll()
	require.False(t, w.run(10*second))
	require.Len(t, w.byzantine, len(w.sources))
}

func TestASilentSourceCostsSeconds(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 30)
	w.sources[0].answer, w.sources[1].answer = silent, silent
	w.linkAll()
	require.True(t, w.run(15*second))
}

func TestRequestsThatWereLostAreRepeated(t *testing.T) {
	w := newSimulation(t, 4, 1, 300*interval)
	w.give(newHeld(w.members, 320*interval, 1, chunks(0, 10)...), w.sources[0])
	n := 0
	w.sources[0].answer = func(_ *held, _ uint32, data []byte) ([]byte, bool) {
		n++
		return data, n%3 == 0
	}
	w.linkAll()
	require.True(t, w.run(600*second))
}

// On a link of 30 KB/s every request times out. The download still completes without fetching chunks repeatedly.
func TestTheOnlySourceIsVerySlow(t *testing.T) {
	longtest.Slow(t)
	w := newSimulation(t, 4, 1, 300*interval)
	w.give(newHeld(w.members, 320*interval, 1, chunks(0, 30)...), w.sources[0])
	w.sources[0].server = transfer.NewServer(w.members, 30<<10)
	sent := 0
	w.sources[0].answer = func(_ *held, _ uint32, data []byte) ([]byte, bool) { sent++; return data, true }
	w.linkAll()
	require.True(t, w.run(3000*second))
	require.Equal(t, 31, sent)
}

func TestTheFetcherDiesBetweenAnyTwoWrites(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 40)
	w.crash = 0.95
	w.every(5*second, func() { // the others make progress and keep the snapshot that is being downloaded
		if w.done == nil && len(w.certified) == 1 {
			w.give(newHeld(w.members, 330*interval, 1, chunks(0, 20)...), w.sources...)
		}
	})
	w.linkAll()
	require.True(t, w.run(3000*second))
	require.Greater(t, w.process, 30)
	require.Len(t, w.opens, 1, "after a restart it goes on with the state that it had begun")
	for _, times := range w.written {
		require.Equal(t, 1, times)
	}
}

func TestChunksOfOlderSnapshotsAreNotFetched(t *testing.T) {
	w, h := one(t, 40)
	for _, d := range h.Manifest.Chunks[:35] {
		w.disk[d] = true
	}
	w.linkAll()
	require.True(t, w.run(10*second))
	require.Len(t, w.written, 5)
}

func TestEqualChunksAreFetchedOnce(t *testing.T) {
	w := newSimulation(t, 4, 1, 300*interval)
	w.give(newHeld(w.members, 320*interval, 1, 3, 3, 4, 3, 3), w.sources...)
	w.linkAll()
	require.True(t, w.run(10*second))
	require.Len(t, w.written, 2)
	require.Equal(t, 3, w.asked)
}

func TestEmptySnapshot(t *testing.T) {
	w, _ := one(t, 0)
	w.linkAll()
	require.True(t, w.run(10*second))
}

func TestSnapshotOfUnsupportedVersionIsSkipped(t *testing.T) {
	w, old := one(t, 3)
	w.give(newHeld(w.members, 330*interval, 3, 7, 8), w.sources...)
	w.linkAll()
	require.True(t, w.run(10*second))
	require.Equal(t, []message.Seq{330 * interval}, w.others)
	require.Equal(t, old.Cert.Root, w.done.Cert.Root)
}

func TestBlocksMayOvertakeADownload(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 40)
	for _, s := range w.sources {
		s.delay = func() clock.Duration { return second }
	}
	w.linkAll()
	require.False(t, w.run(8*second))
	require.NotEmpty(t, w.written)
	w.next = 320*interval + 1
	w.f.Needs(w.next)
	require.False(t, w.run(60*second))
	require.Equal(t, 1, w.drops)
	state, _ := w.f.Progress()
	require.Nil(t, state)
}

// Blocks become available during a download, and then unavailable again. The download resumes with the same snapshot.
func TestAFetchGoesOnAfterAPause(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 40)
	for i, s := range w.sources {
		s.delay = func() clock.Duration { return second + clock.Duration(i)*second }
	}
	w.linkAll()
	for len(w.written) == 0 {
		require.False(t, w.run(100*clock.Millisecond))
	}
	w.give(newHeld(w.members, 330*interval, 1, chunks(0, 40)...), w.sources...)
	claim := func(first message.Seq) {
		for _, s := range w.sources {
			s.first = first
			w.tell(s)
		}
	}
	claim(1)
	require.False(t, w.run(100*second))
	asked := w.asked
	require.False(t, w.run(100*second))
	require.Equal(t, asked, w.asked)
	claim(300 * interval)
	require.True(t, w.run(20*second))
	require.Len(t, w.opens, 1)
}

// Checking the chunks on the disk may take minutes. That does not count as a stall of the download.
func TestSlowCheckOfLocalChunks(t *testing.T) {
	longtest.Slow(t)
	w, _ := one(t, 40)
	w.give(newHeld(w.members, 330*interval, 1, chunks(0, 40)...), w.sources...)
	w.reading = 100 * second
	w.linkAll()
	require.True(t, w.run(200*second))
	require.Len(t, w.opens, 1)
}

func TestProgress(t *testing.T) {
	longtest.Slow(t)
	w, h := one(t, 40)
	for _, s := range w.sources {
		s.delay = func() clock.Duration { return second }
	}
	w.linkAll()
	w.run(10 * second)
	state, left := w.f.Progress()
	require.Equal(t, h.Cert.Root, state.Cert.Root)
	require.Equal(t, 40-len(w.written), left)
}

// Messages from non-members and from members without a link are ignored.
func TestStrangersAreIgnored(t *testing.T) {
	w, h := one(t, 2)
	for _, id := range []message.ReplicaID{99, w.sources[0].id} {
		w.f.Hear(id, &message.Holds{First: 500, Snapshots: []message.SnapshotCert{h.Cert}})
		w.f.Take(id, &message.State{Seq: h.Cert.Seq, Root: h.Cert.Root, Data: h.part(0)}, w.now)
		w.f.Unlinked(id)
	}
	require.False(t, w.run(60*second))
	require.Zero(t, w.asked)
}

// One member floods the server with requests. Another that asks occasionally still gets its turn.
func TestServerIsFair(t *testing.T) {
	m := members(t, 4)
	s := transfer.NewServer(m, 10<<20)
	now, served := clock.At(1), map[message.ReplicaID]int{}
	greedy, modest := m.At(1).ID, m.At(2).ID
	for range 100 {
		for part := range uint32(100) {
			s.Asked(greedy, &message.FetchState{Part: part})
		}
		s.Asked(modest, &message.FetchState{Part: 1})
		next, at, ok := s.Next(now)
		if !ok {
			require.True(t, at.After(now))
			now = at
			continue
		}
		served[next.To]++
		s.Sent(1<<20, now)
	}
	require.Equal(t, served[greedy], served[modest])
	require.InDelta(t, served[greedy]+served[modest], 10*now.Sub(clock.At(1)).Seconds(), 1, "10 MiB a second")
	s.Unlinked(greedy)
	s.Unlinked(modest)
	_, at, ok := s.Next(now.Add(second))
	require.False(t, ok)
	require.True(t, at.IsZero())
}

func TestOlderSnapshotIsNotFetched(t *testing.T) {
	w, _ := one(t, 3)
	w.give(newHeld(w.members, 330*interval, 3, 7, 8), w.sources...) // of another version
	w.next = 325 * interval
	w.f.Needs(w.next)
	for _, s := range w.sources {
		s.first = 330 * interval
	}
	w.linkAll()
	require.False(t, w.run(200*second))
	require.Equal(t, []message.Seq{330 * interval}, w.others)
	require.Empty(t, w.opens)
}
