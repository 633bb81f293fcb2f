package statesync

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// While a snapshot is being downloaded, its certificate and manifest are in a file beside the log, and the chunks that
// have arrived in another one, so that a restart goes on where the last process stopped.

// carryOutFetcher carries out what a Fetcher wants. It reports whether another download was begun, and returns
// life.ErrStateFetched once a whole snapshot is here.
func (e *Service) carryOutFetcher(out *transfer.FetcherOutput) (opened bool, err error) {
	for _, id := range out.Liars {
		e.Log.Warn("a peer sent a snapshot chunk that does not match its certificate", "peer", id)
	}
	if out.Other != nil {
		e.Log.Error("the peers' snapshot has an application version that this program does not support, and their logs are compacted; upgrade this replica",
			"block", out.Other.Cert.Seq, "version", out.Other.Manifest.Version)
	}
	if s := out.Outdated; s != nil {
		e.Log.Warn("peers offer a snapshot from before the application was fixed; waiting until they have the same recovery generation (again in node.toml)",
			"block", s.Cert.Seq, "again", s.Manifest.Again)
	}
	err = e.storeOutput(out)
	whole := err == nil && out.Done != nil
	if whole && !out.Vouched { // the test can take as long as the restore, while the peers go on compacting
		whole, err = e.verifyDownload(out.Done)
	}
	if whole {
		err = e.complete(out.Done)
	}
	switch {
	case err != nil && e.files.Trial().Phase == Downloaded: // only a start ends that phase
		return false, fmt.Errorf("pbft: store a provisional snapshot: %w", err)
	case err != nil && e.Err() != nil:
		return false, err
	case err != nil:
		e.onUnwritten(err)
	case out.Open != nil:
		e.beginFetch(out.Open)
		return true, nil
	case whole:
		e.Log.Info("snapshot downloaded", "block", out.Done.Cert.Seq, "bytes", out.Done.Manifest.Size)
		return false, fmt.Errorf("%w (snapshot of block %d)", life.ErrStateFetched, out.Done.Cert.Seq)
	}
	return false, nil
}

// onUnwritten suspends a download for a while, because the disk has failed.
func (e *Service) onUnwritten(err error) {
	e.Log.Warn("the snapshot cannot be downloaded now; the replica will retry", "err", err)
	e.Update(func(m *transfer.Machine) { m.Unwritten(e.Clock.Now()) })
}

// beginFetch has the machine fetch the chunks of a snapshot that are not here. It reports whether the snapshot is still
// needed.
func (e *Service) beginFetch(s *transfer.State) bool {
	here, err := e.openPartial(s.Manifest)
	now := e.Clock.Now()
	if err != nil {
		if e.Err() == nil {
			e.onUnwritten(err)
		}
		return true
	}
	var began *Download
	e.Update(func(m *transfer.Machine) {
		m.Begin(s, func(d message.Digest) bool { return here[d] }, now)
		e.fetchBegan, e.lastReport, e.bytesBefore = now, now, 0
		if began = e.fetching(now); began != nil {
			e.bytesBefore = began.Bytes
		}
	})
	if began == nil {
		return false
	}
	e.Log.Info("downloading a snapshot, because the blocks that this replica lacks are compacted or need old rules", "block", s.Cert.Seq, "bytes", s.Manifest.Size, "already_downloaded", e.bytesBefore)
	return true
}

// storeOutput carries out an output of a Fetcher on the files beside the log, in the order of its fields up to Open.
func (e *Service) storeOutput(out *transfer.FetcherOutput) error {
	if out.Drop {
		if err := e.removeFetching(); err != nil {
			return err
		}
	}
	if err := e.writeChunks(out.Write); err != nil {
		return err
	}
	if out.Open != nil {
		return e.storeFetching(out.Open)
	}
	return nil
}

// openPartial opens the file for the chunks of a snapshot, and returns those that are in it.
func (e *Service) openPartial(m *snapshot.Manifest) (here map[message.Digest]bool, err error) {
	e.closePartial()
	e.partial, here, err = snapshot.OpenPartial(e.files.Dir, m, e.Err)
	return here, err
}

func (e *Service) closePartial() {
	if e.partial != nil {
		_ = e.partial.Close() // what was not written is fetched again
		e.partial = nil
	}
}

// writeChunks makes chunks durable, with one sync. Without that, a sync of the log would wait until the disk has all
// that came since the last one.
func (e *Service) writeChunks(list []transfer.Chunk) error {
	for _, c := range list {
		if err := e.partial.Write(c.Digest, c.Data); err != nil {
			return err
		}
	}
	if len(list) == 0 {
		return nil
	}
	return e.partial.Sync()
}

// storeFetching makes the certificates and the manifest of a snapshot durable.
func (e *Service) storeFetching(x *transfer.State) error {
	if err := e.files.Dir.WriteCheckpoint(recovery.FetchingCheckpointName, x.Checkpoint); err != nil {
		return err
	}
	cert, err := wire.AppendSnapshotCert(make([]byte, 4), &x.Cert)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(cert, uint32(len(cert)-4))
	return snapshot.WriteFile(e.files.Dir, recovery.FetchingName, x.Manifest.Append(cert))
}

// loadFetching returns the download that the last process began, or nil.
func (e *Service) loadFetching() (*transfer.State, error) {
	b, err := snapshot.ReadFile(e.files.Dir, recovery.FetchingName)
	if b == nil || err != nil {
		return nil, err
	}
	if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, fmt.Errorf("%w: the manifest of the download", snapshot.ErrDamaged)
	}
	size := binary.BigEndian.Uint32(b)
	cert, err := e.files.Dir.ParseCert(b[4 : 4+size])
	if err != nil {
		return nil, err
	}
	m, err := snapshot.ParseManifest(b[4+size:])
	if err != nil {
		return nil, err
	}
	if m.Root() != cert.Root {
		return nil, fmt.Errorf("%w: the manifest of the download does not match its certificate", snapshot.ErrDamaged)
	}
	return &transfer.State{Cert: *cert, Manifest: m, Checkpoint: e.files.Dir.ReadCheckpoint(recovery.FetchingCheckpointName, m)}, nil
}

// complete makes a snapshot of the chunks. The next start finds it by its certificate, which is there before it.
func (e *Service) complete(x *transfer.State) error {
	if err := e.markProvisional(x.Cert.Seq); err != nil {
		return err
	}
	if err := e.files.Dir.WriteCheckpoint(recovery.CheckpointName(x.Cert.Seq), x.Checkpoint); err != nil {
		return err
	}
	if err := e.files.Dir.WriteCert(&x.Cert); err != nil {
		return err
	}
	done := e.partial
	e.partial = nil
	if err := done.Commit(); err != nil {
		return err
	}
	return e.removeFetching()
}

// removeFetching removes the files of a download.
func (e *Service) removeFetching() error {
	e.closePartial()
	dir := e.files.Dir
	return errors.Join(dir.RemoveFile(recovery.FetchingName), dir.RemoveFile(recovery.FetchingCheckpointName), snapshot.RemovePartial(dir))
}
