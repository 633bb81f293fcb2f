package statesync

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// A checkpoint certificate confirms the digests in a manifest, and only reading the chunks shows that they have those
// digests (spec C7).

// confirm gives the machine the checkpoint certificates of its snapshots, where the disk has them.
func (e *Service) confirm(list []message.Seq) {
	for _, seq := range list {
		c, err := e.files.Dir.Confirm(seq, e.store.Certificate(seq))
		if err != nil { // the scrub reports damage, and the next snapshot a full disk
			e.Log.Debug("the checkpoint certificate of a snapshot is not stored", "block", seq, "err", err)
		}
		if c != nil {
			e.Update(func(m *transfer.Machine) { m.Confirmed(c) })
		}
	}
}

// confirmWith gives the machine those certificates from peers that match its snapshots. The log does not have them, so
// they count only once they are stored.
func (e *Service) confirmWith(received []*message.CheckpointCert) {
	for _, c := range received {
		stored, err := e.files.Dir.Confirm(c.Seq, c)
		if stored != nil && err == nil { // otherwise the machine asks again
			e.Update(func(m *transfer.Machine) { m.Confirmed(stored) })
		}
	}
}

// Checkpoint is transfer.Machine.Checkpoint.
func (e *Service) Checkpoint(q *message.Fetch) *message.CheckpointCert {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.machine.Checkpoint(q)
}

// verifyDownload reads a complete download before it may replace any state. If it does not have the digests of its
// manifest, verifyDownload refuses it and returns false.
func (e *Service) verifyDownload(s *transfer.State) (whole bool, err error) {
	stream, result := e.partial.Reader(), make(chan error, 1)
	done := make(chan struct{})
	e.verified = done
	go life.Guard("test of a download", func() error { return e.compareDownload(s.Manifest, stream) }, func(err error) {
		result <- err
		close(done)
	})
	select {
	case err = <-result:
	case <-e.Done(): // the application may hang
	}
	switch {
	case e.Err() != nil:
		return false, e.Err()
	case errors.As(err, new(scratchError)), errors.Is(err, life.ErrApplication) && errors.As(err, new(syscall.Errno)): // such as a full disk
		e.Log.Warn("the downloaded snapshot cannot be tested before it is restored", "block", s.Cert.Seq, "err", err)
		return true, nil
	case !errors.Is(err, life.ErrApplication):
		return err == nil, err
	}
	e.Update(func(m *transfer.Machine) {
		m.Refuse(e.Clock.Now())
		e.refused = &refusal{s.Cert, err}
	})
	return false, nil
}

// compareDownload returns an error that matches life.ErrApplication if the chunks are at fault.
func (e *Service) compareDownload(m *snapshot.Manifest, stream io.Reader) error {
	r := &faultReader{Reader: io.TeeReader(stream, unlessStopped{io.Discard, e.files})}
	sections, err := exec.ReadSections(r, m.Size)
	if err == nil {
		err = sections.Check(e.sessions, e.founders, m.Clients, m.Version)
	}
	if err != nil {
		err = fmt.Errorf("%w: %w", life.ErrApplication, err)
	} else if e.files.digestOf != nil {
		err = e.files.compareDigest(m, exec.Download{Reader: r, Seq: m.Point.Seq})
	}
	if r.fault != nil {
		return r.fault
	}
	return err
}

// faultReader tells a failure of the disk from one of whoever reads it.
type faultReader struct {
	io.Reader

	fault error
}

func (r *faultReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		r.fault = err
	}
	return n, err
}

// refusal is a download that did not have the digests of its manifest.
type refusal struct {
	cert message.SnapshotCert
	err  error
}

// distrusted describes a snapshot that the replica has been offered and does not install, or returns "". e.mu is held.
func (e *Service) distrusted() string {
	if c := e.machine.Unconfirmed(e.Clock.Now()); c != nil {
		return fmt.Sprintf("the members %v have signed a snapshot of block %d, but no member shows a checkpoint certificate for its state; "+
			"either they are faulty, or the cluster needs this replica's vote to certify a newer one (see docs/recovery.md); "+
			"only in that case, set trust_snapshot = %q (Config.TrustSnapshot)", backup.Signers(c), c.Seq, c.Root.Hex())
	}
	if r := e.refused; r != nil && e.machine.Needs(r.cert.Seq) {
		return fmt.Sprintf("the members %v have signed a snapshot of block %d that does not have the certified state; "+
			"either they are faulty, or the application does not restore its snapshots faithfully: %v", backup.Signers(&r.cert), r.cert.Seq, r.err)
	}
	return ""
}
