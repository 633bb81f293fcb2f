package audit

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/store/logstore/view"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// checkSnapshots reads each snapshot file to its end, notes what is wrong with it or its certificate, and describes it
// for the recovery plan. It runs after the log was read, so that the snapshots of a running replica are at least as new
// as the compaction that the log shows. The error is that of the context or of the file system.
func (a *Auditor) checkSnapshots(ctx context.Context) (list []recovery.Snapshot, err error) {
	dir, err := view.Open(wal.OS, a.log.Dir)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	files := recovery.Files{Files: dir}
	if a.validator != nil {
		files.Door = func() *message.Door { return a.validator }
	}
	found, err := files.Survey(func(seq message.Seq) *message.CheckpointCert { return a.certs[seq] }, a.again())
	if err != nil {
		return nil, err
	}
	for _, s := range found {
		a.progress("snapshot of block %d", s.Seq)
		if s.Manifest != nil {
			if err := files.Verify(s.Seq, s.Manifest.Root(), interruptible{ctx}); recovery.IsDamage(err) {
				s.Condition, s.Problem = recovery.Damaged, err
			} else if err != nil {
				return nil, err
			}
		}
		a.checkSnapshot(&s)
		list = append(list, s.Snapshot)
	}
	return list, errors.Join(a.checkCertificates(files), a.checkOrigin(ctx, dir))
}

// checkOrigin reads the backup on which the cluster was founded. checkStart says whether a missing one matters.
func (a *Auditor) checkOrigin(ctx context.Context, dir storage.Files) error {
	if a.Root == 0 {
		return nil
	}
	a.progress("the backup on which the cluster was founded")
	f, err := recovery.OpenOrigin(dir, a.log.Genesis.Origin)
	if err == nil {
		_, err = io.Copy(interruptible{ctx}, f.Reader())
	}
	a.backup = err == nil
	if !recovery.IsDamage(err) {
		return err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		a.note(Faulty, "the backup on which the cluster was founded cannot be used: %v; 'twothirds backup restore' installs it again", err)
	}
	return nil
}

// interruptible discards what is written to it, until its context is done.
type interruptible struct{ context.Context }

func (i interruptible) Write(b []byte) (int, error) { return len(b), i.Err() }

func (a *Auditor) checkSnapshot(s *recovery.File) {
	switch {
	case s.Condition == recovery.Whole, s.Condition == recovery.Unfaithful: // checkUnaccepted needs the plan
	case errors.Is(s.Problem, fs.ErrNotExist):
		a.note(Faulty, "the snapshot of block %d is missing", s.Seq)
	case s.Condition == recovery.Wrong && a.certs[s.Seq] == nil, errors.Is(s.Problem, recovery.ErrInterrupted): // a crash may leave one behind
		a.note(Remark, "the snapshot of block %d is not used: %v", s.Seq, s.Problem)
	case s.Condition == recovery.Wrong && s.Again < a.again(): // a fix is meant to change the state (spec C6)
		a.note(Remark, "the snapshot of block %d is not used: it is from before the recovery generation (again) was increased, and %v", s.Seq, s.Problem)
	default:
		a.note(Faulty, "the snapshot of block %d cannot be used: %v", s.Seq, s.Problem)
	}
}

// checkCertificates notes the damaged certificates of snapshots, which a starting replica ignores.
func (a *Auditor) checkCertificates(files recovery.Files) error {
	names, err := files.FileNames()
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "certificate-") }) {
		b, err := snapshot.ReadFile(files, name)
		if err == nil {
			_, err = files.ParseCert(b)
		}
		if c, _ := wire.DecodeSnapshotCert(b); err != nil && c != nil && a.InUse && c.Epoch > a.Epoch() {
			a.note(Remark, "files/%s was not checked, because epoch %d began after the log was read", name, c.Epoch)
		} else if recovery.IsDamage(err) {
			a.note(Faulty, "files/%s is not valid, so its snapshot is not offered to peers: %v", name, err)
		} else if err != nil {
			return err
		}
	}
	return err
}
