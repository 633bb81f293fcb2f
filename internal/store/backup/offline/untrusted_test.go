package offline

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	bt "github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// dirs describes some directories.
type dirs = [][]bt.Step

// configOf writes directories to memory. Its warnings go to the builder.
func configOf(t *testing.T, c *bt.Chain, list dirs) (Config, *strings.Builder) {
	t.Helper()
	warnings := new(strings.Builder)
	cfg := Config{Genesis: &c.Genesis, Epochs: c.Epochs, Progress: func(string, ...any) {}}
	cfg.Warn = func(format string, args ...any) { fmt.Fprintf(warnings, format, args...) }
	for i, steps := range list {
		l := Log{Dir: fmt.Sprint("/log", i), FS: disk.New(func(string, uint64) uint64 { return 0 })}
		require.NoError(t, c.WriteLog(l.FS, l.Dir, steps...))
		cfg.Logs = append(cfg.Logs, l)
	}
	return cfg, warnings
}

// save passes Partial if the directories need it only because they are no intact quorum, or have recorded a fork.
func save(t *testing.T, cfg Config) (backup.Summary, error) {
	quiet := cfg
	quiet.Warn = func(string, ...any) {}
	_, err := Save(t.Context(), io.Discard, quiet)
	cfg.Partial = cfg.Partial || errors.Is(err, ErrUnproven)
	return Save(t.Context(), io.Discard, cfg)
}

// decided writes the blocks from first to last, and their commit certificate.
func decided(c *bt.Chain, first, last message.Seq) bt.Step {
	return bt.Steps(c.Logged(first, last), bt.Cert(c.Commit(last)))
}

// quorum returns the directories of three members. Only the first has anything.
func quorum(c *bt.Chain, steps ...bt.Step) dirs {
	return dirs{{c.Owner(0, false), bt.Steps(steps...)}, {c.Owner(1, false)}, {c.Owner(2, false)}}
}

// signed writes a snapshot and its certificate.
func signed(c *bt.Chain, seq message.Seq, state string, again uint64) bt.Step {
	cert, m := c.Snapshot(seq, []byte(state), again)
	return bt.Steps(bt.SnapshotFile(m, []byte(state)), bt.CertFile(cert))
}

// confirmed is like signed, and adds the checkpoint certificate.
func confirmed(c *bt.Chain, seq message.Seq, again uint64) bt.Step {
	return bt.Steps(signed(c, seq, "state", again), bt.CheckpointFile(c.At(seq).Stable(seq)))
}

// A forged record in one directory neither gets into the backup, nor keeps a true one out (spec K2).
func TestForgedRecords(t *testing.T) {
	c := bt.New(9, 1)
	fork, altered := c.Fork(2), *c
	altered.Blocks = slices.Clone(c.Blocks)
	altered.Blocks[2].Raw = bytes.Repeat([]byte{1}, len(c.Blocks[2].Raw))
	commit, ahead, prepare := fork.Commit(3), c.Commit(9), fork.Prepare(2)
	commit.Votes, ahead.Votes, prepare.Votes = commit.Votes[:2], ahead.Votes[:2], prepare.Votes[:2]
	correct := []bt.Step{c.Owner(3, false), decided(c, 1, 2), c.Logged(3, 3), bt.Cert(c.Prepare(3))}
	for name, forged := range map[string]bt.Step{
		"another payload":             altered.Logged(2, 2),
		"a decision of another block": bt.Steps(fork.Logged(2, 3), bt.Cert(commit)),
		"a decision far ahead":        bt.Cert(ahead),
		"a later view":                bt.Cert(prepare),
		"another cluster's epochs":    bt.Begin(message.Genesis{InitialData: "other"}).Grow(4, 1).Replace(4).History(),
	} {
		cfg, warnings := configOf(t, c, dirs{{c.Owner(0, false), forged}, {c.Owner(1, false)}, correct})

		s, err := save(t, cfg)

		require.NoError(t, err, name)
		require.Equal(t, c.Points[3], s.Last, name)
		require.Equal(t, message.Seq(2), s.Decided, name)
		require.Empty(t, warnings.String(), name)
	}
}

func TestForkedDirectories(t *testing.T) {
	c := bt.New(2, 1)
	cfg, _ := configOf(t, c, dirs{{decided(c, 1, 2)}, {decided(c.Fork(2), 1, 2)}})

	_, err := save(t, cfg)

	require.ErrorIs(t, err, ErrForked)
}

// The record of a fork needs consent, and then gets one warning (spec K2).
func TestRecordedFork(t *testing.T) {
	c := bt.New(2, 1)
	forked := bt.Persist(core.Record{Kind: core.RecordForked, Forked: &core.ForkedError{Decided: c.Points[2], Other: c.Fork(2).Points[2]}})
	all := quorum(c, decided(c, 1, 2), forked, forked)
	for _, list := range []dirs{all[:1], all} {
		cfg, warnings := configOf(t, c, list)
		_, err := Save(t.Context(), io.Discard, cfg)
		require.ErrorIs(t, err, ErrUnproven)

		s, err := save(t, cfg)

		require.NoError(t, err)
		require.Equal(t, c.Points[2], s.Last)
		require.Equal(t, 1, strings.Count(warnings.String(), "/log0 has recorded a fork"))
	}
}

func TestUnusableDirectories(t *testing.T) {
	c := bt.New(0, 1)
	restored, _ := bt.Restored(0)
	for reason, test := range map[string]struct {
		chain *bt.Chain
		log   bt.Step
	}{
		"no replica has written":       {c, bt.Again(1)},
		"is a log of cluster":          {c, restored.Owner(0, false)},
		"no directory has that backup": {restored, restored.Owner(0, false)},
	} {
		cfg, _ := configOf(t, test.chain, dirs{{test.log}})

		_, err := save(t, cfg)

		require.ErrorContains(t, err, reason)
	}
}

// The oldest state with which a backup may begin is intact, of the newest recovery generation, and not before an
// accepted snapshot (spec C6).
func TestOldestState(t *testing.T) {
	c, _ := bt.Restored(9) // without its origin, so only a snapshot can be the beginning
	blocks, newest := decided(c, 5, 13), confirmed(c, 12, 1)
	lost, _ := c.Snapshot(8, nil, 0)
	for name, test := range map[string]struct {
		older          bt.Step
		accept, begins message.Seq
	}{
		"an older snapshot":       {confirmed(c, 8, 1), 0, 8},
		"an earlier generation":   {confirmed(c, 8, 0), 0, 12},
		"before the accepted one": {confirmed(c, 8, 1), 12, 12},
		"a lost file":             {bt.CertFile(lost), 0, 12},
	} {
		cfg, _ := configOf(t, c, dirs{{blocks, bt.Again(1), newest, test.older}})
		cfg.Oldest, cfg.Accept = true, test.accept

		s, err := save(t, cfg)

		require.NoError(t, err, name)
		require.Equal(t, c.Points[test.begins], s.Snapshot.Point, name)
	}
}

// The backup on which a cluster was founded is executed again, so it is of no recovery generation (spec C6, K8).
func TestOriginIsNeverOutdated(t *testing.T) {
	c, origin := bt.Restored(4)
	cfg, _ := configOf(t, c, dirs{{decided(c, 5, 8), bt.Again(1), origin, confirmed(c, 8, 1)}})
	cfg.Oldest = true

	s := bt.Must(save(t, cfg))

	require.True(t, s.Inherited)
}

// A backup has the blocks of all segments, and each checkpoint, so that executing it can be checked (spec K7).
func TestWholeLogIsSaved(t *testing.T) {
	c, state := bt.New(60, 1), message.Digest{1}
	cfg, _ := configOf(t, c, dirs{{decided(c, 1, 30), decided(c, 31, 60), bt.Cert(c.Checkpoint(4, state, state, 0))}})

	s := bt.Must(save(t, cfg))

	require.Equal(t, c.Points[60], s.Last)
	require.Len(t, s.States(), 1)
}

// Prepared blocks are saved only from the directories of a quorum of voters, and only if they continue the decided
// chain (spec K2).
func TestWhichPreparedBlocksAreSaved(t *testing.T) {
	c := bt.New(reach+2, 1)
	fork := bt.New(2, 1).Fork(1)
	first, second := []bt.Step{c.Owner(0, false), decided(c, 1, 1), c.Logged(2, 2), bt.Cert(c.Prepare(2))}, []bt.Step{c.Owner(1, false)}
	const noQuorum, leftOut = "directories of a quorum", "is prepared, but it is left out"
	for name, test := range map[string]struct {
		dirs    dirs
		last    message.Seq
		warning string
	}{
		"three voters":        {dirs{first, second, {c.Owner(2, false)}}, 2, "^$"},
		"a learner":           {dirs{first, second, {c.Owner(2, true)}}, 1, noQuorum},
		"no owner":            {dirs{first, second, {}}, 1, noQuorum},
		"one voter twice":     {dirs{first, second, second}, 1, noQuorum},
		"nothing is prepared": {quorum(c, decided(c, 1, 1)), 1, "^$"},
		"another parent":      {quorum(c, decided(c, 1, 1), fork.Logged(2, 2), bt.Cert(fork.Prepare(2))), 1, leftOut},
		"too many blocks":     {quorum(c, decided(c, 1, 1), c.Logged(2, reach+2), bt.Cert(c.Prepare(reach+2))), 1, leftOut},
		"a decision above":    {quorum(c, bt.Steps(first...), bt.Cert(c.Commit(5))), 2, "block 5 is decided"},
		"a lagging voter":     {dirs{first, second, {c.Owner(2, false), bt.Cert(c.Prepare(1))}}, 2, "^$"},
	} {
		cfg, warnings := configOf(t, c, test.dirs)

		s, err := save(t, cfg)

		require.NoError(t, err, name)
		require.Equal(t, c.Points[test.last], s.Last, name)
		require.Regexp(t, test.warning, warnings.String(), name)
	}
}

// Only intact logs may lack decided blocks, and only the last few of the newest epoch (spec K2).
func TestMissingDecidedBlocks(t *testing.T) {
	c := bt.New(4, 1).Replace(4)
	intact, damaged := &log{}, &log{damaged: true}
	for name, test := range map[string]struct {
		logs          []*log
		last, decided message.Seq
		partial       bool
		want          error
	}{
		"the last few":       {[]*log{intact}, 4, 8, false, nil},
		"more":               {[]*log{intact}, 4, 9, false, ErrIncomplete},
		"a partial backup":   {[]*log{damaged}, 4, 9, true, nil},
		"a past epoch's":     {[]*log{intact}, 3, 4, false, ErrIncomplete},
		"one log is damaged": {[]*log{damaged, intact}, 4, 5, false, ErrIncomplete},
	} {
		cfg, _ := configOf(t, c, nil)
		cfg.Partial = test.partial
		s := &saver{Config: cfg, door: backup.Validator(&c.Genesis, c.Epochs), logs: test.logs}

		require.ErrorIs(t, s.checkComplete(test.last, test.decided), test.want, name)
	}
}

// The backup begins with the newest snapshot that has a true certificate, the file that it names, and a quorum's
// checkpoint (spec C7).
func TestWhichSnapshotIsBelieved(t *testing.T) {
	c := bt.New(8, 1)
	next := c.Replace(4)
	cert, _ := c.Snapshot(4, []byte("state"), 0)
	_, otherFile := c.Snapshot(4, []byte("other"), 0)
	_, invented := c.Snapshot(4, []byte("false"), 0)
	invented.State[0]++
	moved := &message.SnapshotCert{Seq: 8, Root: cert.Root, Votes: c.Votes(8, &message.Snapshot{Seq: 8, Root: cert.Root})}
	weak := c.Stable(4)
	weak.Votes = weak.Votes[:2]
	blocks, state, whole := decided(c, 1, 8), signed(c, 4, "state", 0), confirmed(c, 4, 0)
	for name, test := range map[string]struct {
		dirs dirs
		used bool
	}{
		"a checkpoint in a file":    {dirs{{blocks, whole}}, true},
		"a checkpoint in the log":   {dirs{{bt.Cert(c.Stable(4)), blocks, state}}, true},
		"the end of an epoch":       {dirs{{next.History(), decided(next, 5, 8), signed(next, 4, "state", 0)}}, true},
		"no checkpoint":             {dirs{{blocks, state}}, false},
		"a forged checkpoint":       {dirs{{bt.Cert(weak), blocks, state}}, false},
		"another state":             {dirs{{bt.Cert(c.Checkpoint(4, message.Digest{1}, message.Digest{}, 0)), blocks, state}}, false},
		"no file":                   {dirs{{blocks, bt.CertFile(cert)}}, false},
		"another file first":        {dirs{{bt.SnapshotFile(otherFile, []byte("other"))}, {blocks, whole}}, true},
		"an invented state first":   {dirs{{bt.SnapshotFile(invented, []byte("false")), bt.CertFile(c.Certify(invented))}, {blocks, whole}}, true},
		"a moved certificate first": {dirs{{bt.CertFile(moved)}, {blocks, whole}}, true},
	} {
		cfg, _ := configOf(t, c, test.dirs)

		s, err := save(t, cfg)

		require.NoError(t, err, name)
		require.Equal(t, test.used, s.Snapshot != nil, name)
		require.True(t, !test.used || s.Snapshot.Root() == cert.Root, name)
	}
}

// A snapshot that only retired keys have certified gives way to a state that needs none, unless that is outdated or
// missing (spec C6, K10).
func TestRetiredCertificates(t *testing.T) {
	old := bt.New(13, 1)
	c := old.Replace(12)
	oldRestored, origin := bt.Restored(9)
	restored := oldRestored.Replace(12)
	blocks, restoredBlocks := decided(c, 1, 13), decided(restored, 5, 13)
	for name, test := range map[string]struct {
		chain   *bt.Chain
		dirs    dirs
		begins  message.Seq
		trusted message.Epoch
	}{
		"the genesis":               {c, dirs{{blocks, confirmed(old, 8, 0)}}, 0, 1},
		"an older snapshot":         {c, dirs{{blocks, bt.Again(1), confirmed(old, 8, 1), confirmed(c, 4, 1)}}, 4, 1},
		"a newer certificate first": {c, dirs{{blocks, confirmed(c, 8, 0)}, {confirmed(old, 8, 0)}}, 8, 1},
		"a newer certificate last":  {c, dirs{{confirmed(old, 8, 0)}, {blocks, confirmed(c, 8, 0)}}, 8, 1},
		"an outdated genesis":       {c, dirs{{blocks, bt.Again(1), confirmed(old, 8, 1)}}, 8, 0},
		"an outdated snapshot":      {c, dirs{{decided(c, 5, 13), bt.Again(1), confirmed(old, 8, 1), confirmed(c, 4, 0)}}, 8, 0},
		"an origin":                 {restored, dirs{{restoredBlocks, origin, confirmed(oldRestored, 8, 0)}}, 4, 1},
		"a missing origin":          {restored, dirs{{restoredBlocks, confirmed(oldRestored, 8, 0)}}, 8, 0},
	} {
		cfg, _ := configOf(t, test.chain, test.dirs)

		s, err := save(t, cfg)

		require.NoError(t, err, name)
		require.Equal(t, uint64(13-test.begins), s.Blocks, name)
		require.Equal(t, test.trusted, bt.Must(s.Authority(test.chain.Epochs)).Trusted, name)
	}
}

// A snapshot that the operator has accepted is saved with its newest certificate too.
func TestAcceptedSnapshot(t *testing.T) {
	old := bt.New(9, 1)
	c := old.Replace(8)
	cfg, _ := configOf(t, c, dirs{{confirmed(old, 8, 0)}, {confirmed(c, 8, 0), decided(c, 9, 9)}})
	cfg.Accept = 8

	s := bt.Must(save(t, cfg))

	require.False(t, bt.Must(s.Authority(c.Epochs)).Outdated())
}

// windowAfter returns the window after a block of one log.
func windowAfter(t *testing.T, c *bt.Chain, seq message.Seq, steps ...bt.Step) *chain {
	cfg, _ := configOf(t, c, dirs{steps})
	w := &chain{saver: &saver{Config: cfg, door: backup.Validator(&c.Genesis, c.Epochs)}, at: c.Points[seq]}
	t.Cleanup(w.file.close)
	require.NoError(t, w.survey(t.Context(), cfg.Logs[0]))
	require.NoError(t, w.load(t.Context()))
	return w
}

// A window has nothing of other blocks, which would use up a long log's share of it.
func TestWindowHasOnlyItsBlocks(t *testing.T) {
	c := bt.New(5, 1).Replace(4)
	far := c.Commit(5)
	far.Seq, far.Votes = 1<<20, nil

	w := windowAfter(t, c, 4, decided(c, 4, 4), decided(c, 5, 5), bt.Cert(far))

	require.Equal(t, []message.Digest{c.Points[5].Chain}, slices.Collect(maps.Keys(w.blocks)))
	require.Len(t, w.proofs, 1)
}

// A log that a faulty member has filled with certificates takes only its share of memory.
func TestWindowIsBounded(t *testing.T) {
	c := bt.New(1, 1)
	forged := c.Commit(1)
	forged.Votes = nil
	const written = 64
	w := windowAfter(t, c, 0, slices.Repeat([]bt.Step{bt.Cert(forged)}, written)...)
	w.logs[0].segments = slices.Repeat(w.logs[0].segments, windowRecords/written+1) // faster than writing them

	require.NoError(t, w.load(t.Context()))

	require.Equal(t, windowRecords, w.records())
}

// A certificate is read twice, and a running replica may have put another one in its place.
func TestCertificateChangesBetweenReadings(t *testing.T) {
	c := bt.New(2, 1)
	w := windowAfter(t, c, 0, decided(c, 1, 1), decided(c, 2, 2))
	p := w.proofs[0]
	require.NotNil(t, bt.Must(w.verified(p)))

	p.place = w.proofs[1].place

	require.Nil(t, bt.Must(w.verified(p)))
}

var errDisk = errors.New("the disk has failed")

// failingFS fails one reading, after some that succeed. It spares the files of checkpoints, which are optional.
type failingFS struct {
	wal.FS

	successes *int
}

func (fs failingFS) Open(name string) (wal.File, error) {
	f, err := fs.FS.Open(name)
	if err != nil || strings.Contains(name, "checkpoint") {
		return f, err
	}
	return failingFile{f, fs.successes}, nil
}

type failingFile struct {
	wal.File

	successes *int
}

func (f failingFile) ReadAt(b []byte, offset int64) (int, error) {
	*f.successes--
	if *f.successes == -1 {
		return 0, errDisk
	}
	return f.File.ReadAt(b, offset)
}

// A reading that fails is never taken for something that the directories lack.
func TestEachFailedReadingIsReported(t *testing.T) {
	old := bt.New(12, 1)
	c := old.Replace(8)
	for name, test := range map[string]struct {
		chain *bt.Chain
		dirs  dirs
	}{
		"blocks":     {old, quorum(old, old.Logged(1, 7), bt.Cert(old.Stable(4)), bt.Cert(old.Commit(5)), bt.Cert(old.Prepare(7)), bt.Cert(old.Fork(7).Commit(7)))},
		"a snapshot": {old, dirs{{bt.Cert(old.Stable(4)), signed(old, 4, "state", 0)}, {bt.Cert(old.Stable(4))}}},
		"two epochs": {c, dirs{{c.Owner(4, false), confirmed(old, 8, 0), confirmed(c, 4, 0)}}},
	} {
		cfg, _ := configOf(t, test.chain, test.dirs)
		cfg.Partial = len(test.dirs) < 3
		successes := 0
		for i := range cfg.Logs {
			cfg.Logs[i].FS = failingFS{cfg.Logs[i].FS, &successes}
		}
		for n := 0; ; n++ {
			successes = n
			_, err := Save(t.Context(), io.Discard, cfg)
			if successes >= 0 {
				require.NoError(t, err, name)
				break
			}
			require.ErrorIs(t, err, errDisk, "%s, reading %d", name, n)
		}
	}
}
