package pbft

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// While a state is being fetched, its certificate and manifest are in a file beside the log, and the chunks that have
// arrived in another one, so that a restart goes on where the last process stopped.

// fetchingName is the name of the file with the certificate and the manifest.
const fetchingName = "fetching"

// carryOutFetcher carries out what a Fetcher wants. It reports whether another state was opened, and returns
// ErrStateFetched once a whole state is here.
func (e *exchange) carryOutFetcher(out *transfer.FetcherOutput) (opened bool, err error) {
	for _, id := range out.Liars {
		e.log.Warn("a member has sent what is no part of the state that it was asked for", "replica", id)
	}
	if out.Other != nil {
		e.log.Error("the others are at a version of the application that this program does not play, and their log is gone: start a newer program",
			"block", out.Other.Cert.Seq, "version", out.Other.Manifest.Version)
	}
	if s := out.Outdated; s != nil {
		e.log.Warn("the others offer a snapshot that the application made before it was fixed; this replica waits until they run with the same value of again",
			"block", s.Cert.Seq, "again", s.Manifest.Again)
	}
	switch err := e.files.store(out); {
	case err != nil:
		e.onUnwritten(err)
	case out.Open != nil:
		e.beginFetch(out.Open)
		return true, nil
	case out.Done != nil:
		e.log.Info("a state was fetched", "block", out.Done.Cert.Seq, "bytes", out.Done.Manifest.Size)
		return false, fmt.Errorf("%w (it is of block %d)", ErrStateFetched, out.Done.Cert.Seq)
	}
	return false, nil
}

// onUnwritten ends a fetch for a while, because the disk has failed.
func (e *exchange) onUnwritten(err error) {
	e.log.Warn("a state cannot be fetched now", "err", err)
	e.update(func(m *transfer.Machine) { m.Unwritten(e.clock.Now()) })
}

// beginFetch has the machine fetch the chunks of an opened state that are not here. It reports whether the state is
// still needed.
func (e *exchange) beginFetch(s *transfer.State) bool {
	here, err := e.files.openPartial(s.Manifest)
	now := e.clock.Now()
	if err != nil {
		if e.Err() == nil {
			e.onUnwritten(err)
		}
		return true
	}
	var began *Fetching
	e.update(func(m *transfer.Machine) {
		m.Begin(s, func(d message.Digest) bool { return here[d] }, now)
		e.fetchBegan, e.lastReport, e.bytesBefore = now, now, 0
		if began = e.fetching(now); began != nil {
			e.bytesBefore = began.Bytes
		}
	})
	if began == nil {
		return false
	}
	e.log.Info("fetching a state, for the others have cut the blocks that this replica lacks", "block", s.Cert.Seq, "bytes", s.Manifest.Size, "here", e.bytesBefore)
	return true
}

// store carries out an output of a Fetcher on the files beside the log, in the order of its fields.
func (s *snapshotFiles) store(out *transfer.FetcherOutput) error {
	if out.Drop {
		if err := s.removeFetching(); err != nil {
			return err
		}
	}
	if err := s.writeChunks(out.Write); err != nil {
		return err
	}
	if out.Open != nil {
		if err := s.storeFetching(out.Open); err != nil {
			return err
		}
	}
	if out.Done != nil {
		return s.complete(out.Done)
	}
	return nil
}

// openPartial opens the file for the chunks of a state, and returns those that are in it.
func (s *snapshotFiles) openPartial(m *snapshot.Manifest) (here map[message.Digest]bool, err error) {
	s.closePartial()
	s.partial, here, err = snapshot.OpenPartial(s.files, m, s.Err)
	return here, err
}

func (s *snapshotFiles) closePartial() {
	if s.partial != nil {
		_ = s.partial.Close() // what was not written is fetched again
		s.partial = nil
	}
}

// writeChunks makes chunks durable, with one sync. Without that, a sync of the log would wait until the disk has all
// that came since the last one.
func (s *snapshotFiles) writeChunks(list []transfer.Chunk) error {
	for _, c := range list {
		if err := s.partial.Write(c.Digest, c.Data); err != nil {
			return err
		}
	}
	if len(list) == 0 {
		return nil
	}
	return s.partial.Sync()
}

// storeFetching makes the certificate and manifest of a state durable.
func (s *snapshotFiles) storeFetching(x *transfer.State) error {
	cert, err := wire.AppendSnapshotCert(make([]byte, 4), &x.Cert)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(cert, uint32(len(cert)-4))
	return snapshot.WriteFile(s.files, fetchingName, x.Manifest.Append(cert))
}

// loadFetching returns the state that the last process was fetching, or nil.
func (s *snapshotFiles) loadFetching() (*transfer.State, error) {
	b, err := snapshot.ReadFile(s.files, fetchingName)
	if b == nil || err != nil {
		return nil, err
	}
	if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, fmt.Errorf("%w: the manifest of what is being fetched", snapshot.ErrDamaged)
	}
	size := binary.BigEndian.Uint32(b)
	cert, err := s.files.ParseCert(b[4 : 4+size])
	if err != nil {
		return nil, err
	}
	m, err := snapshot.ParseManifest(b[4+size:])
	if err == nil && m.Root() != cert.Root {
		err = fmt.Errorf("%w: the manifest of what is being fetched is not the one of its certificate", snapshot.ErrDamaged)
	}
	return &transfer.State{Cert: *cert, Manifest: m}, err
}

// complete makes a snapshot of the chunks. The next start finds it by its certificate, which is there before it.
func (s *snapshotFiles) complete(x *transfer.State) error {
	if err := s.files.WriteCert(&x.Cert); err != nil {
		return err
	}
	done := s.partial
	s.partial = nil
	if err := done.Commit(); err != nil {
		return err
	}
	return s.removeFetching()
}

// removeFetching removes the files of a state that was being fetched.
func (s *snapshotFiles) removeFetching() error {
	s.closePartial()
	return errors.Join(s.files.RemoveFile(fetchingName), snapshot.RemovePartial(s.files))
}
