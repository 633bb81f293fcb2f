package message_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// founded returns a cluster of four voters in epoch 0.
func founded(t testing.TB) *fixture { return newFixtureOf(t, Digest{1}, 0, true, Limits{}, 1, 1, 1, 1) }

const absent = -1 // in place of a power

// listOf returns the members with these powers, by the index of their signer.
func (w *fixture) listOf(powers ...int) (list []Member) {
	for i, p := range powers {
		if p != absent {
			list = append(list, Member{ID: memberID(i), Key: w.signer(i).Public(), Power: uint64(p)})
		}
	}
	return list
}

func (w *fixture) change(to []Member, signers ...int) *Change {
	c := &Change{From: w.members.Digest(), To: to}
	for _, i := range signers {
		require.NoError(w.t, c.Sign(w.cluster, memberID(i), w.signer(i)))
	}
	return c
}

func (w *fixture) stable(body CheckpointBody, signers ...int) CheckpointCert {
	c := CheckpointCert{CheckpointBody: body}
	for _, i := range signers {
		c.Votes = append(c.Votes, CertVote{Signer: memberID(i), Seq: body.Seq, Sig: w.checkpoint(i, body).Sig})
	}
	return c
}

// epochCert returns the votes of some members for the end of the fixture's epoch.
func (w *fixture) epochCert(end Seq, to []Member, signers ...int) EpochCert {
	next, err := NewMembers(w.epoch+1, to)
	require.NoError(w.t, err)
	body := CheckpointBody{Epoch: w.epoch, Seq: end, Chain: digestOf(uint64(end)), Members: next.Digest()}
	return EpochCert{Stable: w.stable(body, signers...), Members: to}
}

// after returns the fixture of the next epoch. The members 1, 2 and 3 must form a quorum in this one.
func (w *fixture) after(end Seq, powers ...int) *fixture {
	history, err := w.validator.Epochs().Extend(w.ring.Verifier(), w.epochCert(end, w.listOf(powers...), 1, 2, 3))
	require.NoError(w.t, err)
	next := *w
	next.validator, next.members, next.epoch = w.validator.For(history), history.Members(), history.Epoch()
	return &next
}

// A change needs signatures of a quorum of the current voters, for this list, this epoch and this cluster (spec G1).
func TestChangeNeedsAQuorumOfItsEpoch(t *testing.T) {
	old := founded(t)
	w := old.after(8, 1, 1, 1, 1, 0)
	to := w.listOf(2, 1, 1, 1, 0)
	altered := func(alter func(*Change)) *Change {
		c := w.change(slices.Clone(to), 0, 1, 2)
		alter(c)
		return c
	}
	next, err := w.validator.Change(w.change(to, 2, 0, 1, 0))
	require.NoError(t, err)
	require.Equal(t, to, next.List())
	require.EqualValues(t, 2, next.Epoch())

	for name, c := range map[string]*Change{
		"no signatures":     w.change(to),
		"a weak quorum":     w.change(to, 0, 1),
		"with an observer":  w.change(to, 0, 1, 2, 4),
		"with an outsider":  w.change(to, 0, 1, 2, outsider),
		"an earlier epoch":  old.change(to, 0, 1, 2),
		"another cluster":   newFixtureOf(t, Digest{2}, 1, true, Limits{}, 1, 1, 1, 1, 0).change(to, 0, 1, 2),
		"one voter twice":   altered(func(c *Change) { c.Votes[2] = c.Votes[1] }),
		"another power":     altered(func(c *Change) { c.To[1].Power++ }),
		"another address":   altered(func(c *Change) { c.To[1].Address = "b:1" }),
		"one member less":   altered(func(c *Change) { c.To = c.To[:4] }),
		"a vote with a seq": altered(func(c *Change) { c.Votes[0].Seq = 1 }),
	} {
		_, err := w.validator.Change(c)
		require.ErrorIs(t, err, ErrChange, name)
	}
}

// The length of an address has one byte. With a longer one, the signed bytes could be those of another list (spec G1).
func TestOverlongAddressIsNotSigned(t *testing.T) {
	w := founded(t)
	c := w.change(w.listOf(1, 1, 1, 1))
	c.To[0].Address = strings.Repeat("a", 256)
	require.ErrorIs(t, c.Sign(w.cluster, memberID(0), w.signer(0)), ErrChange)
	c.To[0].Address = c.To[0].Address[1:]
	require.NoError(t, c.Sign(w.cluster, memberID(0), w.signer(0)))
}

// A change that nobody has signed is refused before the history is searched for its members (spec D2).
func TestUnsignedChangeCostsNoSearch(t *testing.T) {
	w := founded(t)
	_, err := w.validator.Change(w.change(w.listOf(1, 1, 1, 1, 1)))
	require.ErrorContains(t, err, "signatures")
}

// Only observers enter and leave, and no id or key is used again (spec G2).
func TestMembersEnterAndLeaveAsObservers(t *testing.T) {
	w := founded(t).after(8, 0, 1, 1, 1).after(16, absent, 1, 1, 1, 0)
	with := func(m Member) []Member { return append(w.listOf(absent, 1, 1, 1), m) }
	for _, to := range [][]Member{w.listOf(absent, 1, 1, 1), w.listOf(absent, 0, 0, 0, 7), w.listOf(absent, 1, 1, 1, absent, 0)} {
		_, err := w.validator.Change(w.change(to, 1, 2, 3))
		require.NoError(t, err)
	}
	for name, to := range map[string][]Member{
		"a voter joins":      w.listOf(absent, 1, 1, 1, 0, 1),
		"a voter leaves":     w.listOf(absent, absent, 1, 1, 1),
		"no voter":           w.listOf(absent, 0, 0, 0, 0),
		"a member returns":   w.listOf(0, 1, 1, 1, 0),
		"a former id":        with(Member{ID: memberID(0), Key: w.signer(5).Public()}),
		"a former key":       with(Member{ID: memberID(5), Key: w.signer(0).Public()}),
		"a new key":          with(Member{ID: memberID(4), Key: w.signer(5).Public()}),
		"a new id for a key": with(Member{ID: memberID(5), Key: w.signer(4).Public()}),
	} {
		_, err := w.validator.Change(w.change(to, 1, 2, 3))
		require.ErrorIs(t, err, ErrChange, name)
	}
}

// An observer's votes are invalid, alone and in a certificate, and it is the primary of no view (spec G2).
func TestObserverHasNoVote(t *testing.T) {
	w := founded(t).after(8, 0, 1, 1, 1)
	suspect := w.suspect(0, 0)
	body := CheckpointBody{Epoch: 1, Seq: 12}
	for _, m := range []Message{w.prepare(0, 0, 8, Point{Seq: 9}), w.commit(0, 0, Point{Seq: 9}), &suspect, w.checkpoint(0, body), w.snapshot(0, 12, Digest{1})} {
		_, err := w.validator.Verify(memberID(0), m)
		require.ErrorIs(t, err, ErrSender, m.Kind())
	}
	require.NoError(t, w.validator.CheckpointCert(new(w.stable(body, 1, 2, 3))))
	require.ErrorIs(t, w.validator.CheckpointCert(new(w.stable(body, 0, 1, 2, 3))), ErrCert)
	for v := range View(7) {
		require.Equal(t, memberID(1+int(v%3)), w.members.Primary(v))
	}
}

// block returns a block with a change, as a client submits it in the fixture's epoch.
func (w *fixture) block(seq Seq, c *Change) BlockData {
	r := c.Request(w.client(0).Public(), w.epoch)
	require.NoError(w.t, w.validator.SignRequest(w.client(0), &r))
	b := BlockData{Header: Header{Epoch: w.epoch, Seq: seq, PayloadKind: PayloadBatch + ChangeLevel}, Raw: AppendBatch(nil, []Request{r})}
	b.Header.SetPayload(b.Raw)
	return b
}

// A block is valid only if its change is. The size of a block bounds it, and not that of an operation (spec G3, F4).
func TestBlockWithAChange(t *testing.T) {
	w := newFixtureOf(t, Digest{1}, 0, true, Limits{OpBytes: 16, PayloadBytes: 1000}, 1, 1, 1, 1)
	check := func(b BlockData) error {
		_, err := w.validator.Payload(&b.Header, b.Raw)
		return err
	}
	good := w.change(w.listOf(1, 1, 1, 1, 0), 0, 1, 2)
	require.NoError(t, check(w.block(1, good)))

	require.ErrorIs(t, check(w.block(1, w.change(good.To, 0, 1))), ErrChange)
	require.ErrorIs(t, check(w.block(1, w.change(w.listOf(1, 1, 1, 1, 1), 0, 1, 2))), ErrChange)
	require.ErrorIs(t, check(w.block(1, w.change(w.listOf(append([]int{1, 1, 1, 1}, make([]int, 12)...)...), 0, 1, 2))), ErrChange, "too long")
	require.ErrorIs(t, check(w.after(8, 1, 1, 1, 1).block(9, good)), ErrEpoch)
	plain := w.block(1, good)
	plain.Header.PayloadKind = PayloadBatch
	require.ErrorIs(t, check(plain), ErrForm, "older binaries must refuse the header")
}

// A certificate extends the history only if a quorum of the newest epoch has signed its list (spec G6).
func TestEpochCert(t *testing.T) {
	old := founded(t)
	w := old.after(8, 0, 1, 1, 1)
	history, keys, to := w.validator.Epochs(), w.ring.Verifier(), w.listOf(absent, 1, 1, 1)
	altered := func(alter func(*EpochCert)) EpochCert {
		c := w.epochCert(16, slices.Clone(to), 1, 2, 3)
		alter(&c)
		return c
	}
	for name, c := range map[string]EpochCert{
		"too few votes":         w.epochCert(16, to, 1, 2),
		"a former quorum":       w.epochCert(16, to, 0, 1, 2),
		"not above the root":    w.epochCert(8, to, 1, 2, 3),
		"a gap":                 w.after(16, 0, 1, 1, 1).epochCert(24, to, 1, 2, 3),
		"another end of epoch":  old.epochCert(12, w.listOf(0, 1, 1, 1), 1, 2, 3),
		"another list of epoch": old.epochCert(8, to, 1, 2, 3),
		"another power":         altered(func(c *EpochCert) { c.Members[0].Power = 9 }),
		"another address":       altered(func(c *EpochCert) { c.Members[0].Address = "b:1" }),
		"no members":            altered(func(c *EpochCert) { c.Members = nil }),
		"a plain checkpoint": {
			Stable: w.stable(CheckpointBody{Epoch: 1, Seq: 16, Members: w.members.Digest()}, 1, 2, 3), Members: w.members.List(),
		},
	} {
		_, err := history.Extend(keys, c)
		require.ErrorIs(t, err, ErrCert, name)
	}

	longer, err := history.Extend(keys, old.epochCert(8, w.members.List(), 0, 1, 2), w.epochCert(16, to, 1, 2, 3))
	require.NoError(t, err, "a known end may have other signers")
	require.Equal(t, Point{Seq: 16, Chain: digestOf(16)}, longer.Root())
	require.Equal(t, []Epoch{0, 1, 1, 2}, []Epoch{longer.Of(8), longer.Of(9), longer.Of(16), longer.Of(17)})
	require.EqualValues(t, 1, history.Epoch(), "a history is immutable")
}

// No change is valid whose certificates would not fit into one record of the log (spec G6).
func TestHistoryIsBounded(t *testing.T) {
	w := founded(t)
	to := w.listOf(1, 1, 1, 1)
	for i := range 1000 {
		to = append(to, Member{ID: ReplicaID(1000 + i), Key: digestOf(uint64(i)), Address: strings.Repeat("a", 255)})
	}
	for history := w.validator.Epochs(); ; {
		if _, err := history.Next(to); err != nil {
			require.ErrorContains(t, err, "history")
			require.InDelta(t, 5<<19, len(AppendEpochCerts(nil, history.Certs()...)), 1<<19)
			return
		}
		var err error
		w.epoch = history.Epoch()
		history, err = history.Extend(w.ring.Verifier(), w.epochCert(Seq(8+8*w.epoch), to, 0, 1, 2, 3))
		require.NoError(t, err)
		require.Less(t, history.Epoch(), Epoch(20))
	}
}

// Each EPOCH leads to at most one question, and one that is invalid or brings nothing new leads to none (spec G11).
func TestFollowEpochs(t *testing.T) {
	w := founded(t)
	own, ahead := w.validator.Epochs(), w.after(8, 0, 1, 1, 1).after(16, absent, 1, 1, 1).validator.Epochs()
	keys, asked := w.ring.Verifier(), 0
	for m := ahead.Announce(); ; asked++ {
		next, ask, err := own.Follow(keys, m)
		require.NoError(t, err)
		own = next
		if ask == nil {
			break
		}
		m = &EpochStatus{Epoch: ahead.Epoch(), Cert: ahead.Cert(ask.Epoch)}
	}
	require.Equal(t, 2, asked)
	require.Equal(t, ahead.Certs(), own.Certs())

	forged := &EpochStatus{Epoch: 9, Cert: new(w.epochCert(8, w.listOf(1), 0))}
	same, ask, err := w.validator.Epochs().Follow(keys, forged)
	require.ErrorIs(t, err, ErrCert)
	require.Nil(t, ask)
	require.Same(t, w.validator.Epochs(), same)
	_, err = w.validator.VerifyClient(w.client(0).Public(), forged)
	require.ErrorIs(t, err, ErrCert)
}

// Votes count only in the newest epoch, although the same keys still have a quorum (spec G8).
func TestVotesOfAnEarlierEpochAreRefused(t *testing.T) {
	old := founded(t)
	w, at := old.after(8, 1, 1, 1, 1), Point{Seq: 5}
	cc := &CommitCert{Seq: at.Seq}
	for i := range 3 {
		cc.Votes = append(cc.Votes, CertVote{Signer: memberID(i), Seq: at.Seq, Sig: old.commit(i, 0, at).Sig})
	}
	proof := &Evidence{Kind: EvidenceBase, Culprit: memberID(0), First: old.prepare(0, 0, 1, at), Second: old.prepare(0, 0, 2, at)}
	for _, m := range []Message{old.commit(0, 0, at), cc, &Blocks{Commit: cc}, &Leave{Epoch: 1, View: 1, Proof: proof}} {
		_, err := w.validator.Verify(memberID(0), m)
		require.Error(t, err, m.Kind())
	}

	require.NoError(t, w.validator.CommitCert(cc), "it still shows what is decided")
	culprit, err := w.after(16, 0, 1, 1, 1).after(24, absent, 1, 1, 1).validator.Evidence(proof)
	require.NoError(t, err, "evidence is verified in its own epoch (spec G12)")
	require.Equal(t, memberID(0), culprit)
}

// Blocks and certificates are checked in the epoch of their seq. Former voters certify nothing above its end (spec G9).
func TestHistoryIsCheckedInItsEpoch(t *testing.T) {
	old := founded(t)
	w := old.after(8, 0, 1, 1, 1)
	require.NoError(t, w.validator.CheckpointCert(new(old.stable(CheckpointBody{Seq: 8}, 0, 1, 2))))
	require.ErrorIs(t, w.validator.CheckpointCert(new(old.stable(CheckpointBody{Seq: 12}, 0, 1, 2))), ErrCert)
	require.ErrorIs(t, w.validator.CheckpointCert(new(w.stable(CheckpointBody{Epoch: 1, Seq: 8}, 1, 2, 3))), ErrCert)

	require.NoError(t, w.validator.SnapshotCert(new(old.snapshotCert(8, 0, 1))))
	require.NoError(t, w.validator.SnapshotCert(new(w.snapshotCert(4, 1))))
	require.ErrorIs(t, w.validator.SnapshotCert(new(old.snapshotCert(12, 0, 1))), ErrCert)
	require.ErrorIs(t, old.validator.SnapshotCert(new(w.snapshotCert(4, 1, 2))), ErrCert)

	before, since := old.change(w.members.List(), 0, 1, 2), w.change(w.members.List(), 1, 2, 3)
	pulled := func(list ...BlockData) error {
		_, err := w.validator.Verify(memberID(0), &Blocks{From: Point{Seq: 7}, Blocks: list})
		return err
	}
	require.NoError(t, pulled(old.block(8, before), w.block(9, since)))
	require.ErrorIs(t, pulled(old.block(8, before), old.block(9, before)), ErrEpoch)
	require.ErrorIs(t, pulled(w.block(8, since)), ErrEpoch)
}

// FuzzParseChange checks that only the one encoding of a change parses, and that validating it never panics.
func FuzzParseChange(f *testing.F) {
	w := founded(f)
	to := w.listOf(1, 1, 1, 1, 0)
	to[4].Address = "e:1"
	f.Add(w.change(to, 0, 1, 2).AppendFlat(nil))
	f.Add(append(make([]byte, 32), 0xff, 0xff, 0xff, 0xff))
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := ParseChange(b); err == nil {
			require.Equal(t, b, c.AppendFlat(nil))
			_, _ = w.validator.Change(c)
		}
	})
}

// FuzzParseEpochCerts is like FuzzParseChange, for certificates.
func FuzzParseEpochCerts(f *testing.F) {
	w := founded(f)
	f.Add(AppendEpochCerts(nil, w.after(8, 0, 1, 1, 1).after(16, absent, 1, 1, 1).validator.Epochs().Certs()...))
	f.Add([]byte{0})
	f.Fuzz(func(t *testing.T, b []byte) {
		if certs, err := ParseEpochCerts(b); err == nil {
			require.True(t, bytes.Equal(b, AppendEpochCerts(nil, certs...)))
			_, _ = w.validator.Epochs().Extend(w.ring.Verifier(), certs...)
		}
	})
}

// FuzzParseMembers is like FuzzParseChange, for a list of members.
func FuzzParseMembers(f *testing.F) {
	m, err := NewMembers(1, []Member{{ID: 1, Power: 1, Address: "a:1"}, {ID: 2, Key: PublicKey{2}, Power: 1}})
	require.NoError(f, err)
	f.Add(m.AppendFlat(nil))
	f.Add(append(make([]byte, 8), m.AppendFlat(nil)[8:]...)) // an address in epoch 0, which has none
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := ParseMembers(b); err == nil {
			require.Equal(t, b, m.AppendFlat(nil))
		}
	})
}

// A change counts as signed by a member only with that member's signature under that member's id (spec G1).
func TestChangeSignedBy(t *testing.T) {
	w := founded(t)
	for name, row := range map[string]struct {
		id, key int
		want    bool
	}{
		"its id and its key": {0, 0, true},
		"another id":         {1, 0, false},
		"another key":        {0, 1, false},
	} {
		c := w.change(w.members.List())
		require.NoError(t, c.Sign(w.cluster, memberID(row.id), w.signer(row.key)))

		signed := c.SignedBy(w.cluster, w.members.At(0), w.ring.Verifier())

		require.Equal(t, row.want, signed, name)
	}
}

// If the signer fails, the change keeps its votes.
func TestChangeWithABrokenSigner(t *testing.T) {
	w := founded(t)
	c := w.change(w.members.List(), 0)
	before := slices.Clone(c.Votes)
	broken := errors.New("remote signer is gone")

	err := c.Sign(w.cluster, memberID(0), brokenSigner{broken})

	require.ErrorIs(t, err, broken)
	require.Equal(t, before, c.Votes)
}

// A change without a plan is valid exactly if its block is within the size limit (spec G3).
func TestLargestChangeFitsIntoBlock(t *testing.T) {
	w := founded(t)
	c := w.change(w.members.List(), 0, 1, 2)
	size := len(w.block(1, c).Raw)
	for limit, want := range map[int]error{size: nil, size - 1: ErrChange} {
		validator := NewDoor(w.cluster, w.members, w.ring.Verifier(), true, Limits{PayloadBytes: limit})

		_, err := validator.Change(c)

		require.ErrorIs(t, err, want, "limit %d", limit)
	}
}

// Follow returns the same validator unless the history grows. Callers compare the two, so that a peer cannot make them
// set up an epoch again by repeating a message (spec G11).
func TestFollowKeepsTheValidatorWithoutNews(t *testing.T) {
	w := founded(t).after(8, 1, 1, 1, 1)
	for name, m := range map[string]*EpochStatus{
		"a known certificate":    w.validator.Epochs().Announce(),
		"an invalid certificate": {Epoch: 2, Cert: new(w.epochCert(16, w.members.List(), 0))},
		"no certificate":         {Epoch: 9},
	} {
		next, _, _ := w.validator.Follow(m)

		require.Same(t, w.validator, next, name)
	}
}

func TestEpochZeroIsNotAnnounced(t *testing.T) {
	require.Nil(t, founded(t).validator.Epochs().Announce())
}
