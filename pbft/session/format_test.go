package session_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Replicas of different releases must agree on each reply, digest and snapshot of level 2. The hashes are those of
// release 0.4, and must never change (spec F1).
func TestFormatOfLevelTwo(t *testing.T) {
	for first, want := range []string{
		0: "e4dab5aa0aa4d80407a81ce80a4101012ddd4032954a32b11b1b2dc75238510b",
		1: "08cbb817c39ee273723858662d4576aad123891824d0b562156dfaf8ec1677d5",
		2: "06d4c6f182f2b8198d7f3dc647fa9705dead171629e8f73e06609d01d1e091c1",
	} {
		t.Run(fmt.Sprint("from level ", first), func(t *testing.T) {
			sum := sha256.Sum256(historyOfLevelTwo(t, uint32(first)))
			require.Equal(t, want, hex.EncodeToString(sum[:]))
		})
	}
}

// historyOfLevelTwo raises a table from its first level to level 2, and uses each part of its state. It returns the
// transcripts of the blocks.
func historyOfLevelTwo(t *testing.T, first uint32) (history []byte) {
	w := newChangingTable(t, first)
	block := func(reqs ...message.Request) { history = append(history, w.transcript(reqs)...) }
	s := id(1, 0)
	bundle := *operation(alice, s, 2, 1)
	bundle.Type = message.RequestBundle
	bundle.Op = message.AppendBundle(nil, [][]byte{[]byte("one"), []byte("two")})

	block(*opening(alice, 1), *opening(key(50), 1), *opening(key(51), 1))
	block(*levelRequest, levelTwo)
	block(*operation(alice, s, 1, 1), bundle, *query(alice, s, 3))
	block(bundle, *operation(bob, s, 4, 1), *operation(alice, s, 1000, 1))

	// The table is full, so bob needs a reservation, and carol must wait until a session is idle.
	block(*opening(bob, 1), message.Reservation(memberKey(1), bob, 1))
	block(*opening(bob, 1), message.Reservation(memberKey(1), carol, 1))
	block(*tick(memberKey(0), 1), *tick(memberKey(1), 1))
	block(*tick(memberKey(0), 2), *tick(memberKey(1), 2))
	block(*opening(carol, 1))

	for member := range 4 {
		block(w.offer(member, 1, 1))
	}
	for index := range uint32(2) {
		block(w.step(1, index))
		w.finish()
	}
	block(*operation(alice, s, 4, 3))

	require.EqualValues(t, 2, w.Level())
	require.EqualValues(t, 1, w.Version())
	require.EqualValues(t, 2, w.Members().Epoch())
	return history
}

// transcript executes a block, and returns its replies followed by the table's digest and snapshot. It
// postpones each operation with the text "postpone", and the rest of its request.
func (w changingTable) transcript(reqs []message.Request) (b []byte) {
	w.seq++
	run := func(outcomes []session.Outcome) (results [][]byte, err error) {
		for i, o := range outcomes {
			if o.Verdict != session.Execute {
				continue
			}
			for n, op := range slices.Collect(reqs[i].Ops()) {
				if string(op) == "postpone" {
					outcomes[i].Postponed, outcomes[i].Executed = true, uint8(n)
					break
				}
				results = append(results, fmt.Append(nil, "result ", len(results)))
			}
		}
		return results, nil
	}
	tell := func(i int, o session.Outcome) {
		r := o.Conclude(w.seq, &reqs[i])
		b = fmt.Appendf(b, "%d %d %d.%d %x\n", r.Code, r.Seq, r.Session.Seq, r.Session.Pos, r.Result)
		if o.Postponed {
			b = fmt.Appendf(b, "postponed %x\n", o.Postponement().Result)
		}
	}
	require.NoError(w.t, w.Execute(w.seq, reqs, run, tell))
	digest := w.Digest()
	return slices.Concat(b, digest[:], w.AppendSnapshot(nil))
}

// Level 3 adds postponed requests to the replies, digests and snapshots. The hashes are those of release 0.5, and must
// never change (spec F1, X15).
func TestFormatOfLevelThree(t *testing.T) {
	for first, want := range map[uint32]string{
		2: "9e45dc00aabc7a357613cba4d3048561ddd463fb1687025ac2a2905fa669f929",
		3: "981abd242b2acd234152f4eee45db580ab7bc2a30874d3983771f1605c42f79e",
	} {
		t.Run(fmt.Sprint("from level ", first), func(t *testing.T) {
			sum := sha256.Sum256(historyOfLevelThree(t, first))
			require.Equal(t, want, hex.EncodeToString(sum[:]))
		})
	}
}

// historyOfLevelThree raises a table from its first level to level 3, and postpones requests. It returns the
// transcripts of the blocks, each with the sizes that the next block's budget depends on (spec X14).
func historyOfLevelThree(t *testing.T, first uint32) (history []byte) {
	w := newChangingTable(t, first)
	s := id(1, 0)
	block := func(reqs ...message.Request) {
		history = append(history, w.transcript(reqs)...)
		history = fmt.Appendln(history, w.ReplyRoom(), w.CachedBytes(s))
	}
	single := *operation(alice, s, 2, 1)
	single.Op = []byte("postpone")
	bundle := *operation(alice, s, 3, 1)
	bundle.Type = message.RequestBundle
	bundle.Op = message.AppendBundle(nil, [][]byte{[]byte("one"), []byte("two"), single.Op})

	block(*opening(alice, 1), *opening(bob, 1))
	block(*operation(alice, s, 1, 1))
	block(message.Request{Type: message.RequestLevel, Client: memberKey(0), Number: 1000, Awaited: 3})
	block(bundle, single, bundle)
	block(single, *operation(alice, s, 4, 3))

	// Further replies displace the bundle's results, but not the count of its executed operations.
	for number := range uint64(40) {
		block(*operation(alice, s, 5+number, 3))
	}
	block(bundle)
	require.False(t, w.Judge(&bundle).Cached)
	require.True(t, w.Judge(&bundle).Postponed)
	block(*operation(alice, s, 45, 45))

	require.EqualValues(t, 3, w.Level())
	return history
}
