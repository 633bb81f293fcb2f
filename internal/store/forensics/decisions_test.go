package forensics_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The sizes that the package chooses for four members.
const (
	windowStep  = 1 << 14 // blocks from one window to the next
	claimsShare = 1 << 18 // the weight of one log's claims
)

// padding is a list of votes that adds weight to a certificate, and stands for no message.
var padding = make([]message.CertVote, 1<<14)

// decision returns a commit certificate for any point.
func (s signer) decision(view message.View, at message.Point) *message.CommitCert {
	vote := &message.Commit{Epoch: s.Epochs.Epoch(), View: view, Seq: at.Seq, Chain: at.Chain}
	return &message.CommitCert{Epoch: vote.Epoch, View: view, Seq: at.Seq, Chain: at.Chain, Votes: s.Votes(at.Seq, vote)}
}

// Only two valid certificates that provably conflict are a fork, and it is placed no lower than the blocks show (spec
// E2).
func TestWhatIsAFork(t *testing.T) {
	old := backuptest.New(10, 1)
	s, other := signer{old.Replace(8)}, old.Fork(2)
	weak, unknown := other.Commit(3), other.Commit(3)
	weak.Votes = weak.Votes[:2]
	unknown.Epoch = 7
	conflict := logOf(old.Commit(4), other.Commit(4))
	far := logOf(s.decision(0, message.Point{Seq: 1 << 20}), s.decision(1, message.Point{Seq: 1 << 20, Chain: message.Digest{1}}))
	for name, test := range map[string]struct {
		log    forensics.Records
		parted message.Seq // 0 if there is no fork
	}{
		"one chain without its blocks":  {logOf(old.Commit(1), old.Commit(3)), 0},
		"too few votes":                 {logOf(old.Commit(3), old.Commit(3), weak), 0},
		"an unknown epoch":              {logOf(old.Commit(3), unknown), 0},
		"retired keys after their end":  {logOf(s.Commit(9), other.Commit(9)), 0},
		"two checkpoints":               {logOf(old.Stable(4), other.Stable(4)), 4},
		"the blocks of the first chain": {slices.Concat(conflict, blocks(old, 1, 4)), 4},
		"the blocks of the other chain": {slices.Concat(conflict, blocks(other, 1, 4)), 4},
		"the blocks of both":            {slices.Concat(conflict, blocks(old, 1, 4), blocks(other, 1, 4)), 2},
		"a second fork far above":       {slices.Concat(far, conflict), 4},
	} {
		fork, err := forensics.FindFork(s.door(), []forensics.Log{test.log})

		require.NoError(t, err, name)
		require.Equal(t, test.parted > 0, fork != nil, name)
		if fork != nil {
			require.Equal(t, test.parted, fork.Parted, name)
		}
	}
}

// A replica that has halted for a certificate of another branch has not acted on it.
func TestHaltedReplicaIsOnOneBranch(t *testing.T) {
	s := signer{backuptest.New(1, 1)}
	log := forensics.Records{{Message: s.Commit(1)}, {Forked: &core.ForkedError{Conflict: s.Fork(1).Commit(1)}}}

	fork, err := forensics.FindFork(s.door(), []forensics.Log{log})

	require.NoError(t, err)
	require.Nil(t, fork)
	require.NotNil(t, analyse(t, s.door(), log).Fork)
}

func TestForkBetweenTwoWindows(t *testing.T) {
	s := signer{backuptest.New(0, 1)}
	header, parent := message.Header{Seq: windowStep}, message.Digest{1}
	below := logOf(s.decision(0, message.Point{Seq: windowStep - 1}))
	above := logOf(s.decision(1, message.Point{Seq: windowStep, Chain: parent.Extend(header.Digest())}))
	above = append(above, core.Record{Parent: parent, Block: &message.Block{Header: header}})

	found := analyse(t, s.door(), below, above)

	require.NotNil(t, found.Fork)
	require.Empty(t, found.Oversized)
}

// A segment is read for at most 64 windows. A log that needs more is reported.
func TestScatteredLog(t *testing.T) {
	door := signer{backuptest.New(0, 1)}.door()
	block := func(seq message.Seq) core.Record {
		return core.Record{Block: &message.Block{Header: message.Header{Seq: seq}}}
	}
	log := forensics.Records{block(1), block(2)}
	for i := range message.Seq(63) {
		log = append(log, block((i+1)*2*windowStep+windowStep/2))
	}

	require.Empty(t, analyse(t, door, log).Oversized)
	require.Equal(t, []int{0}, analyse(t, door, append(log, block(windowStep+windowStep/2))).Oversized, "another window")
	require.Equal(t, []int{0}, analyse(t, door, append(log, block(2*windowStep))).Oversized, "the overlap with another window")
}

// ballast returns invalid decisions of a block that have the given weight in its window.
func ballast(seq message.Seq, weight int) (log forensics.Records) {
	for weight > 0 {
		votes := padding[:min(weight-1, len(padding))]
		log = append(log, core.Record{Message: &message.CommitCert{Epoch: 7, Seq: seq, Votes: votes}})
		weight -= 1 + len(votes)
	}
	return log
}

// Whatever a log has beyond its share of a window is ignored. Records that the window does not need do not count.
func TestShareOfAWindow(t *testing.T) {
	s := signer{backuptest.New(2, 1)}
	other := s.Fork(1)
	windowShare := 40 * (windowStep + s.door().Limits().Links)
	first := logOf(s.Commit(1), other.Commit(2), s.prepare(0, s.Points[1]))
	vote, nearlyFull := s.prepare(0, s.Points[2]), ballast(9, windowShare-5)
	var reports forensics.Records
	for view := range message.View(9) {
		reports = append(reports, logOf(&message.ViewChange{Epoch: 7, View: view})...)
	}
	for what, last := range map[string]forensics.Records{
		"a block": blocks(other, 2, 2), "a decision": logOf(other.Stable(1)), "a vote": logOf(s.prepare(0, other.Points[1])),
	} {
		for name, test := range map[string]struct {
			before forensics.Records
			counts bool
		}{
			"a full window":     {ballast(9, windowShare+1), false},
			"another window":    {ballast(5*windowStep/2, windowShare+1), true},
			"repeated votes":    {slices.Concat(nearlyFull, slices.Repeat(logOf(vote), 9)), true},
			"votes of no block": {slices.Concat(nearlyFull, reports), true},
		} {
			found := analyse(t, s.door(), first, slices.Concat(test.before, last))

			require.Equal(t, test.counts, found.Fork != nil || found.Proofs != nil, "%s after %s", what, name)
			require.True(t, test.counts || slices.Equal(found.Oversized, []int{1}), "%s after %s", what, name)
		}
	}
}

// manyViews returns unsigned NEW-VIEWs that exceed a log's share of claims.
func manyViews(epoch message.Epoch, first message.View) (log forensics.Records) {
	for i := range message.View(claimsShare/len(padding) + 1) {
		log = append(log, logOf(&message.NewView{Epoch: epoch, View: first + i, Cert: &message.PrepareCert{Seq: 1, Votes: padding}})...)
	}
	return log
}

// lateFork returns a log with a fork in view 100, and two PREPAREs of that view with different bases.
func lateFork(s signer) forensics.Records {
	log := logOf(s.decision(100, s.Points[1]), s.decision(101, s.Fork(1).Points[1]))
	for base := range message.Seq(2) {
		m := &message.Prepare{View: 100, Base: base, Seq: 1, Chain: s.Points[1].Chain}
		m.Sig = s.Votes(1, m)[0].Sig
		log = append(log, core.Record{Message: m})
	}
	return log
}

// If a log has too many claims, those of the last views before the fork are still compared.
func TestShareOfClaims(t *testing.T) {
	s := signer{backuptest.New(1, 1)}
	for name, before := range map[string]forensics.Records{"earlier views": manyViews(0, 1), "another epoch": manyViews(7, 100)} {
		found := analyse(t, s.door(), slices.Concat(before, lateFork(s)))

		require.Equal(t, []int{0}, found.Oversized, name)
		require.Equal(t, []message.ReplicaID{0}, found.Convicted(0), name)
		require.Equal(t, &forensics.Findings{Oversized: []int{0}}, analyse(t, s.door(), before), name)
	}
}

var errDisk = errors.New("the disk has failed")

// failing is a log that fails once, after some successful readings.
type failing struct {
	forensics.Records

	successes int
}

func (l *failing) next() error {
	l.successes--
	if l.successes == -1 {
		return errDisk
	}
	return nil
}

func (l *failing) All(visit func(uint64, *core.Record)) error {
	return errors.Join(l.Records.All(visit), l.next())
}

func (l *failing) Segment(number uint64, visit func(*core.Record)) error {
	return errors.Join(l.Records.Segment(number, visit), l.next())
}

// A log that cannot be read in any of the passes is never taken for one without findings.
func TestUnreadableLog(t *testing.T) {
	s := signer{backuptest.New(1, 1)}
	log := slices.Concat(manyViews(0, 1), lateFork(s))
	for successes := range 3 {
		_, err := forensics.Analyse(s.door(), []forensics.Log{&failing{log, successes}})
		require.ErrorIs(t, err, errDisk, successes)
	}
	_, err := forensics.FindFork(s.door(), []forensics.Log{&failing{Records: log}})
	require.ErrorIs(t, err, errDisk)
}
