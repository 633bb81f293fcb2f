package forensics_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// signer signs votes as the first member of a chain's newest epoch.
type signer struct{ *backuptest.Chain }

func (s signer) id() message.ReplicaID { return s.Epochs.Members().At(0).ID }

func (s signer) door() *message.Door { return backup.Validator(&s.Genesis, s.Epochs) }

func (s signer) prepare(base message.Seq, at message.Point) *message.Prepare {
	m := &message.Prepare{Epoch: s.Epochs.Epoch(), Base: base, Seq: at.Seq, Chain: at.Chain, Signer: s.id()}
	m.Sig = s.Votes(at.Seq, m)[0].Sig
	return m
}

func (s signer) commit(at message.Point) *message.Commit {
	m := &message.Commit{Epoch: s.Epochs.Epoch(), Seq: at.Seq, Chain: at.Chain, Signer: s.id()}
	m.Sig = s.Votes(at.Seq, m)[0].Sig
	return m
}

// report returns a VIEW-CHANGE for view 1 that reports a point of view 0.
func (s signer) report(at message.Point) *message.ViewChange {
	epoch := s.Epochs.Epoch()
	m := &message.ViewChange{Epoch: epoch, View: 1, Rank: message.Rank{Epoch: epoch, Seq: at.Seq}, Chain: at.Chain, Signer: s.id()}
	m.Sig = s.Votes(at.Seq, m)[0].Sig
	return m
}

func logOf(messages ...message.Message) (log forensics.Records) {
	for _, m := range messages {
		log = append(log, core.Record{Message: m})
	}
	return log
}

// blocks returns the records of the blocks from first to last.
func blocks(c *backuptest.Chain, first, last message.Seq) (log forensics.Records) {
	for seq := first; seq <= last; seq++ {
		log = append(log, core.Record{Parent: c.Points[seq-1].Chain, Block: &message.Block{Header: c.Blocks[seq].Header}})
	}
	return log
}

func kinds(found *forensics.Findings) (list []message.EvidenceKind) {
	for _, e := range found.Proofs {
		list = append(list, e.Kind)
	}
	return list
}

// Further votes of a culprit hide none of its offences, and votes that a correct replica may sign prove nothing (spec
// E1).
func TestOffencesAmongOtherVotes(t *testing.T) {
	s := signer{backuptest.New(5, 1)}
	p, other := s.Points, s.Fork(1)
	unsigned, unknown := s.commit(other.Points[1]), s.commit(other.Points[1])
	unsigned.Sig = make([]byte, len(unsigned.Sig))
	unknown.Epoch = 7
	beyondLinks := s.Commit(1)
	beyondLinks.Votes[0].Seq = 2
	type offences = []message.EvidenceKind
	for name, test := range map[string]struct {
		log  forensics.Records
		want offences
	}{
		"a repeated base":      {logOf(s.prepare(0, p[3]), s.prepare(0, p[3]), s.prepare(1, p[3])), offences{message.EvidenceBase}},
		"three bases":          {logOf(s.prepare(0, p[3]), s.prepare(1, p[3]), s.prepare(2, p[3])), offences{message.EvidenceBase}},
		"a later PREPARE":      {logOf(s.prepare(0, p[3]), s.prepare(1, p[3]), s.prepare(1, p[4])), offences{message.EvidenceBase}},
		"a lower COMMIT last":  {logOf(s.commit(p[5]), s.commit(p[1]), s.report(p[3])), offences{message.EvidenceLowReport}},
		"a lower COMMIT first": {logOf(s.commit(p[1]), s.commit(p[5]), s.report(p[3])), offences{message.EvidenceLowReport}},
		"two reported ranks":   {logOf(s.report(p[1]), s.report(message.Point{Seq: 2, Chain: p[1].Chain})), offences{message.EvidenceViewChange}},
		"two reported chains":  {logOf(s.report(p[1]), s.report(other.Points[1])), offences{message.EvidenceViewChange}},
		"two COMMITs":          {logOf(s.commit(p[1]), s.commit(other.Points[1])), offences{message.EvidenceCommitFork}},

		"a true report":              {logOf(s.commit(p[3]), s.report(p[3]), s.report(p[3])), nil},
		"COMMITs for different seqs": {slices.Concat(logOf(s.commit(p[1]), s.commit(other.Points[2])), blocks(other, 1, 2)), nil},
		"an unsigned COMMIT":         {logOf(s.commit(p[1]), unsigned), nil},
		"an unknown epoch":           {logOf(s.commit(p[1]), unknown), nil},
		"a vote beyond the links":    {logOf(beyondLinks), nil},
	} {
		found := analyse(t, s.door(), test.log)

		require.Equal(t, test.want, kinds(found), name)
	}
}

// Evidence in a log is verified like any other claim.
func TestForgedEvidenceConvictsNobody(t *testing.T) {
	s := signer{backuptest.New(2, 1)}
	first, unsigned := s.prepare(0, s.Points[2]), s.prepare(1, s.Points[2])
	unsigned.Sig = first.Sig
	for name, e := range map[string]*message.Evidence{
		"no messages":      {Kind: message.EvidenceBase},
		"no contradiction": {Kind: message.EvidenceBase, First: first, Second: first},
		"no signature":     {Kind: message.EvidenceBase, First: first, Second: unsigned},
	} {
		found := analyse(t, s.door(), forensics.Records{{Evidence: e}})

		require.Equal(t, &forensics.Findings{}, found, name)
	}
}

// An unconditional proof is preferred to a conditional one of an earlier epoch, and convicts only from its own epoch on.
func TestUnconditionalProofIsPreferred(t *testing.T) {
	old := signer{backuptest.New(6, 1)}
	s, other := signer{old.Change(4, old.Genesis.Members)}, old.Fork(1)
	conditional := forensics.Records{{Evidence: &message.Evidence{
		Kind: message.EvidenceCommitFork, First: old.commit(s.Points[1]), Second: old.commit(other.Points[2]),
		Fork: other.Points[1].Chain, Links: []message.Digest{other.Blocks[2].Header.Digest()},
	}}}
	unconditional := forensics.Records{{Evidence: &message.Evidence{
		Kind: message.EvidenceCommitFork, First: s.commit(s.Points[6]), Second: s.commit(other.Points[6]), Fork: other.Points[6].Chain,
	}}}
	require.Len(t, analyse(t, s.door(), conditional).Proofs, 1)

	for _, log := range []forensics.Records{slices.Concat(conditional, unconditional), slices.Concat(unconditional, conditional)} {
		found := analyse(t, s.door(), slices.Concat(ballast(9, 1<<20), log)) // so that the votes themselves are not compared

		require.Empty(t, found.Convicted(0))
		require.Equal(t, []message.ReplicaID{0}, found.Convicted(1))
	}
}

// Of two proofs of one offence, that of the earlier epoch is kept, because it convicts in both.
func TestEarlierProofIsPreferred(t *testing.T) {
	old := signer{backuptest.New(6, 1)}
	s := signer{old.Change(4, old.Genesis.Members)}
	log := logOf(old.prepare(0, s.Points[2]), old.prepare(1, s.Points[2]), s.prepare(4, s.Points[6]), s.prepare(5, s.Points[6]))

	found := analyse(t, s.door(), log)

	require.Equal(t, []message.ReplicaID{0}, found.Convicted(0))
}

func TestPowerIgnoresStrangers(t *testing.T) {
	members := backuptest.New(0, 1).Epochs.Members()

	require.Equal(t, uint64(2), forensics.Power(members, []message.ReplicaID{0, 3, 9}))
}
