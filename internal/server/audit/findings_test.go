package audit

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	bt "github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Slots of a log, as docs/format.md has them.
const (
	commitSlot = 4
	muteSlot   = 13
	epochsSlot = 18
)

type steps = []bt.Step

// auditorOf writes a log, and opens it with the chain's genesis.
func auditorOf(t *testing.T, c *bt.Chain, log ...bt.Step) *Auditor {
	dir := t.TempDir()
	require.NoError(t, c.WriteLog(nil, dir, log...))
	return bt.Must(Open(&setup.FoundLog{Dir: dir, Genesis: &c.Genesis}, time.Time{}, func(string, ...any) {}))
}

// requireFindings verifies a log, and checks that its findings match a pattern.
func requireFindings(t *testing.T, a *Auditor, pattern, name string) {
	t.Helper()
	require.NoError(t, a.Verify(t.Context()), name)
	require.Regexp(t, pattern, strings.Join(a.Findings, "\n"), name)
}

const none = "^$"

func hardState(epoch message.Epoch, view message.View) bt.Step {
	return bt.Persist(core.Record{Kind: core.RecordState, State: &core.HardState{Epoch: epoch, View: view}})
}

// Each record that a replica must not believe is a finding, and a true log has none.
func TestFalseRecords(t *testing.T) {
	old := bt.New(8, 1)
	c, fork := old.Change(4, old.Genesis.Members), old.Fork(1)
	weakStable, weakCommit, weakEnd := c.Stable(8), c.Commit(8), c.Epochs.Certs()[0]
	weakStable.Votes, weakCommit.Votes, weakEnd.Stable.Votes = weakStable.Votes[:2], weakCommit.Votes[:2], weakEnd.Stable.Votes[:2]
	halted := func(epoch message.Epoch) bt.Step {
		return bt.Persist(core.Record{Kind: core.RecordForked, Forked: &core.ForkedError{Epoch: epoch}})
	}
	unsigned := make([]byte, message.SignatureSize)
	newView := func(epoch message.Epoch) bt.Step {
		return bt.Persist(core.Record{Kind: core.RecordNewView, Message: &message.NewView{Epoch: epoch, View: 1, Sig: unsigned}})
	}
	forgotten := bt.Persist(core.Record{Kind: core.RecordForgotten, Forgotten: &core.ForgottenError{Kind: message.KindCommit}})
	for name, test := range map[string]struct {
		last steps
		want string
	}{
		"a true log":               {steps{bt.Cert(c.Stable(8)), hardState(1, 0)}, none},
		"it has become a learner":  {steps{old.Owner(0, true), bt.Cert(c.Commit(8))}, none},
		"a forged checkpoint":      {steps{bt.Cert(weakStable)}, "the certificate of stable checkpoint 8 is not valid"},
		"a forged decision":        {steps{bt.Cert(weakCommit)}, "^the newest commit certificate is not valid"},
		"a second decision":        {steps{bt.Cert(fork.Commit(4))}, "two chains for block 4"},
		"an unknown epoch":         {steps{bt.Cert(c.Change(8, c.Genesis.Members).Prepare(8))}, "it is of epoch 2"},
		"a malformed slot":         {steps{bt.Slot(commitSlot, []byte{1})}, "the newest state in slot 4 cannot be decoded"},
		"another end of the epoch": {steps{old.Change(8, old.Genesis.Members).History()}, "two different ends of epoch 0"},
		"a forged copy of the end": {steps{bt.Slot(epochsSlot, message.AppendEpochCerts(nil, weakEnd))}, "the epoch certificates are not valid"},
		"lost epochs":              {steps{hardState(1, 0), bt.Slot(epochsSlot, nil)}, "the certificates reach only epoch 0"},
		"a halt in this epoch":     {steps{halted(1)}, "stopped permanently"},
		"a halt in a past epoch":   {steps{halted(0)}, none},
		"a forgotten vote":         {steps{forgotten}, "stopped permanently"},
		"a view without NEW-VIEW":  {steps{hardState(1, 1)}, "the newest NEW-VIEW is that of view 0"},
		"a past epoch's NEW-VIEW":  {steps{hardState(1, 1), newView(0)}, "the newest NEW-VIEW is that of view 0"},
	} {
		a := auditorOf(t, old, old.Owner(0, false), old.Logged(1, 4), bt.Cert(old.Stable(4)), c.History(), c.Logged(5, 8), bt.Steps(test.last...))

		requireFindings(t, a, test.want, name)
	}
}

// A log is checked with a genesis and a configuration only if they are its own.
func TestWhoseLogItIs(t *testing.T) {
	c, other := bt.New(4, 1), bt.Begin(message.Genesis{InitialData: "other"})
	owner, blocks := c.Owner(0, false), bt.Steps(c.Logged(1, 4), bt.Cert(c.Stable(4)))
	for name, test := range map[string]struct {
		log     steps
		genesis *message.Genesis
		self    message.ReplicaID
		want    string
	}{
		"an empty log":    {nil, &c.Genesis, 0, none},
		"no owner":        {steps{blocks}, &c.Genesis, 0, "no owner record"},
		"a late owner":    {steps{blocks, owner}, &c.Genesis, 0, none},
		"no genesis":      {steps{owner, blocks, c.Change(4, c.Genesis.Members).History()}, nil, 0, none},
		"another genesis": {steps{owner, blocks}, &other.Genesis, 0, "^the log belongs to cluster"},
		"another replica": {steps{owner, blocks}, &c.Genesis, 1, "^the log belongs to replica 0"},
	} {
		a := auditorOf(t, c, test.log...)
		a.log.Genesis, a.log.Self = test.genesis, &test.self

		requireFindings(t, a, test.want, name)
	}
}

// The plan promises a vote only to a voter, and no start to a replica that has been removed.
func TestRoleInThePlan(t *testing.T) {
	c := bt.New(4, 1)
	observing := slices.Clone(c.Genesis.Members)
	observing[3].Power = 0
	const votes, silent = "It keeps its vote", `still has blocks 1 to 4\.(\n|$)`
	for name, test := range map[string]struct {
		log  steps
		want string
	}{
		"a voter":     {steps{c.Owner(3, false), c.Change(4, c.Genesis.Members).History()}, votes},
		"no owner":    {steps{c.Replace(4).History()}, silent},
		"a learner":   {steps{c.Owner(3, false), c.Owner(3, true)}, silent},
		"an observer": {steps{c.Owner(3, false), c.Change(4, observing).History()}, silent},
		"removed":     {steps{c.Owner(3, false), c.Replace(4).History()}, "never starts again"},
	} {
		a := auditorOf(t, c, bt.Steps(test.log...), bt.Cert(c.Stable(4)))

		require.NoError(t, a.Verify(t.Context()), name)

		require.Regexp(t, test.want, a.Plan, name)
	}
}

// An invalid certificate of a snapshot is a fault, unless a running replica may have entered its epoch since.
func TestCertificatesOfSnapshots(t *testing.T) {
	c := bt.New(4, 1)
	valid, _ := c.Snapshot(4, nil, 0)
	later, _ := c.Replace(4).Snapshot(4, nil, 0)
	weak := &message.SnapshotCert{Seq: 4, Root: valid.Root, Votes: valid.Votes[:1]}
	malformed := bt.Files(func(files recovery.Files) error { return snapshot.WriteFile(files, "certificate-0", []byte{1}) })
	owner := c.Owner(0, false)
	for name, test := range map[string]struct {
		log   steps
		inUse bool
		want  string
	}{
		"valid":                 {steps{owner, bt.CertFile(valid)}, true, none},
		"too few votes":         {steps{owner, bt.CertFile(weak)}, true, "is not valid"},
		"malformed":             {steps{owner, malformed}, true, "is not valid"},
		"a later epoch":         {steps{owner, bt.CertFile(later)}, false, "is not valid"},
		"a later epoch, in use": {steps{owner, bt.CertFile(later)}, true, "was not checked"},
		"no validator":          {steps{bt.CertFile(later)}, true, none},
	} {
		a := auditorOf(t, c, test.log...)
		require.NoError(t, a.Read(t.Context()), name)
		a.InUse = test.inUse

		_, err := a.checkSnapshots(t.Context())

		require.NoError(t, err, name)
		findings := slices.DeleteFunc(a.Findings, func(text string) bool { return !strings.HasPrefix(text, "files/") })
		require.Regexp(t, test.want, strings.Join(findings, "\n"), name)
	}
}

// A file that cannot be read ends the audit, which must not say anything about it.
func TestUnreadableFiles(t *testing.T) {
	c, _ := bt.Restored(0)
	for _, name := range []string{"", "certificate-0", "snapshot-0000000000000008", recovery.OriginFile} {
		a := auditorOf(t, c, c.Owner(0, false))
		path := filepath.Join(a.log.Dir, "files", name)
		require.NoError(t, os.RemoveAll(path))
		if name == "" {
			require.NoError(t, os.WriteFile(path, nil, 0o600))
		} else {
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
			require.NoError(t, os.Symlink(path, path))
		}

		require.Error(t, a.Verify(t.Context()), name)

		require.Empty(t, a.Findings, name)
	}
}

// Each byte of a snapshot, and of the backup on which the cluster was founded, is checked.
func TestContentOfFiles(t *testing.T) {
	c, origin := bt.Restored(4)
	cert, manifest := c.Snapshot(8, []byte("state"), 0)
	const snapshotFile = "snapshot-0000000000000008"
	audit := func() *Auditor {
		return auditorOf(t, c, c.Owner(0, false), origin, c.Logged(5, 8), bt.Cert(c.Stable(8)), bt.SnapshotFile(manifest, []byte("state")), bt.CertFile(cert))
	}
	requireFindings(t, audit(), none, "intact")

	for name, want := range map[string]string{snapshotFile: "snapshot of block 8 cannot be used", recovery.OriginFile: "founded cannot be used"} {
		a := audit()
		path := filepath.Join(a.log.Dir, "files", name)
		content := bt.Must(os.ReadFile(path))
		content[0]++
		require.NoError(t, os.WriteFile(path, content, 0o600))
		requireFindings(t, a, want, name)
	}

	a := audit()
	require.NoError(t, os.Remove(filepath.Join(a.log.Dir, "files", recovery.OriginFile)))
	requireFindings(t, a, none, "the snapshot takes the place of the origin")
}

// A snapshot that was not read to its end is not reported as whole.
func TestAuditIsCanceledInASnapshot(t *testing.T) {
	c := bt.New(4, 1)
	_, manifest := c.Snapshot(4, []byte("state"), 0)
	a := auditorOf(t, c, c.Owner(0, false), bt.SnapshotFile(manifest, []byte("state")))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	a.progress = func(string, ...any) { cancel() }

	require.ErrorIs(t, a.Verify(ctx), context.Canceled)
}

// No value of a slot or a request makes an audit panic, or is taken for that of another slot.
func TestMalformedValues(t *testing.T) {
	c := bt.New(0, 1)
	for _, value := range [][]byte{nil, {1}} {
		log := steps{c.Owner(0, false)}
		for slot := uint8(2); slot <= 32; slot++ {
			log = append(log, bt.Slot(slot, value))
		}
		log = append(log, bt.Slot(muteSlot, []byte("12345678")))
		a := auditorOf(t, c, log...)

		requireFindings(t, a, "cannot be decoded", "slots")
		require.Zero(t, a.again())
		require.NoError(t, auditorOf(t, c, log...).Records(t.Context(), 0, math.MaxUint64, func(*Record) error { return nil }))
	}
	require.Contains(t, describeChange(new(message.Request)), "cannot be decoded")
}

// A damaged snapshot is a fault even if the log has no checkpoint to compare it with.
func TestSnapshotWithoutACheckpoint(t *testing.T) {
	for condition, want := range map[recovery.Condition]Severity{recovery.Wrong: Remark, recovery.Damaged: Faulty} {
		a := &Auditor{log: new(setup.FoundLog)}

		a.checkSnapshot(&recovery.File{Seq: 8, Condition: condition})

		require.Equal(t, want, a.Worst)
	}
}

// Two certificates contradict each other only if they provably name two chains. Each block is counted once.
func TestContradictingCertificates(t *testing.T) {
	c := bt.New(4, 1)
	p, fork := c.Points, c.Fork(1).Points
	for name, test := range map[string]struct {
		before, after []message.Point // certified before and after blocks 1 to 4 arrive
		contradicts   bool
	}{
		"in order":                 {nil, []message.Point{p[2], p[4]}, false},
		"refetched blocks":         {[]message.Point{p[4], p[2]}, nil, false},
		"repeated certificates":    {[]message.Point{p[4]}, []message.Point{p[4], p[4], p[2]}, false},
		"another chain below":      {[]message.Point{p[4], fork[2]}, nil, true},
		"another chain at the top": {nil, []message.Point{p[4], fork[4]}, true},
	} {
		chain := decidedChain{links: make(map[message.Digest]chainLink)}
		var err error
		for _, point := range test.before {
			err = errors.Join(err, chain.certify(point))
		}
		for _, point := range p[1:] {
			chain.add(point.Chain, chainLink{parent: p[point.Seq-1].Chain, seq: point.Seq, operations: 1})
		}
		for _, point := range test.after {
			err = errors.Join(err, chain.certify(point))
		}
		err = errors.Join(err, chain.trace())

		require.Equal(t, test.contradicts, err != nil, name)
		require.True(t, test.contradicts || chain.operations == 4 && len(chain.spans) == 0, name)
	}
}
