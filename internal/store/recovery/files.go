package recovery

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// Files reads and writes the two small files that may accompany a snapshot: its certificate, and a note with its root
// and the outcome of the last attempt to restore it. Its methods are safe for concurrent use.
type Files struct {
	storage.Files

	// Door returns the validator of the newest epoch, which checks certificates. If it is nil, their signatures are not
	// checked.
	Door func() *message.Door
	// Program names the program that runs. What a note says about another program is ignored, unless Program is empty.
	Program string
}

const (
	certPrefix = "certificate-"
	notePrefix = "note-"

	// FetchingName is the file with the certificate and the manifest of a download.
	FetchingName = "fetching"
)

// ErrInterrupted is the File.Problem of a snapshot that was never there. A download stores its certificate first, so a
// crash can leave that behind.
var ErrInterrupted = errors.New("its download was interrupted")

func fileName(prefix string, seq message.Seq) string {
	return fmt.Sprintf("%s%016x", prefix, uint64(seq))
}

// File is what is known of a snapshot file.
type File struct {
	Snapshot

	Manifest *snapshot.Manifest    // nil if it cannot be read
	Cert     *message.SnapshotCert // nil if it is not certified
	Restores bool                  // this program has restored it faithfully
	Problem  error                 // why its condition is not Whole
}

// List returns the blocks of which there is a snapshot, a certificate or a note, in ascending order.
func (f Files) List() ([]message.Seq, error) {
	list, err := snapshot.List(f)
	names, listErr := f.FileNames()
	for _, name := range names {
		for _, prefix := range []string{certPrefix, notePrefix} {
			seq, err := strconv.ParseUint(strings.TrimPrefix(name, prefix), 16, 64)
			if err == nil && name == fileName(prefix, message.Seq(seq)) {
				list = append(list, message.Seq(seq))
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list), errors.Join(err, listErr)
}

// Survey describes all snapshots, oldest first. It changes nothing and reads no chunks: Verify does that. stable
// returns the log's checkpoint certificate of a block or nil, and again is the current recovery generation.
func (f Files) Survey(stable func(message.Seq) *message.CheckpointCert, again uint64) ([]File, error) {
	list, err := f.List()
	if err != nil {
		return nil, err
	}
	found := make([]File, len(list))
	for i, seq := range list {
		found[i].Seq = seq
		if err := f.describe(&found[i], stable(seq), again); IsDamage(err) {
			found[i].Condition, found[i].Problem = Damaged, err
			if errors.Is(err, fs.ErrNotExist) && f.downloading(seq) {
				found[i].Problem = ErrInterrupted
			}
		} else if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// downloading reports whether the certificate of a block is that of an unfinished download.
func (f Files) downloading(seq message.Seq) bool {
	download, _ := f.readSmall(FetchingName)
	cert, _ := f.readSmall(fileName(certPrefix, seq))
	return len(cert) > 0 && bytes.Contains(download, cert)
}

// describe fills in all that is known of the snapshot of block s.Seq.
func (f Files) describe(s *File, stable *message.CheckpointCert, again uint64) error {
	file, err := snapshot.Open(f, s.Seq)
	if err != nil {
		return err
	}
	defer file.Close()
	m, root := &file.Manifest, file.Root()
	cert, certErr := f.readCert(s.Seq)
	n, noteErr := f.readNote(s.Seq)
	phase, trialErr := f.trialPhase(s.Seq)
	if err := errors.Join(certErr, noteErr, trialErr); err != nil {
		return err
	}
	// The manifest has no checksum of its own, so its root is compared with the recorded one.
	s.Certified = cert != nil && cert.Root == root
	noted := n != nil && n.root == root
	if !s.Certified && !noted && (cert != nil || n != nil) || stable != nil && stable.Point() != m.Point {
		return fmt.Errorf("%w: the manifest of block %d has changed", snapshot.ErrDamaged, s.Seq)
	}
	s.Manifest, s.Again, s.Version = m, m.Again, m.Version
	if s.Certified {
		s.Cert = cert
	}
	s.Confirm(stable, m.State, m.Clients, again)
	switch {
	case s.Condition == Wrong:
		s.Problem = errors.New("a quorum has certified a different state for its block")
	case phase == "tried":
		s.Condition, s.Problem = Wrong, errors.New("only a past epoch vouches for it, and its trial has not confirmed it")
	case !s.Certified && !noted && stable == nil:
		s.Condition, s.Problem = Wrong, errors.New("it was not completed")
	case noted && (f.Program == "" || n.program == f.Program):
		s.Restores = n.outcome == Restored
		if n.outcome == NotRestored {
			s.Condition, s.Problem = Unfaithful, errors.New("the application did not restore it faithfully")
		}
	}
	return nil
}

// Verify reads a snapshot to its end, and copies it to w. If root is not zero the snapshot must have that root.
func (f Files) Verify(seq message.Seq, root message.Digest, w io.Writer) error {
	file, err := snapshot.Open(f, seq)
	if err != nil {
		return err
	}
	defer file.Close()
	if !root.IsZero() && file.Root() != root {
		return fmt.Errorf("%w: the manifest of block %d has changed", snapshot.ErrDamaged, seq)
	}
	_, err = io.Copy(w, file.Reader())
	return err
}

// IsDamage reports whether an error of reading a file means that its content is lost, and not, for instance, that the
// process lacks a permission or a file descriptor.
func IsDamage(err error) bool {
	for _, kind := range []error{snapshot.ErrDamaged, fs.ErrNotExist, storage.ErrCorrupt, io.EOF, io.ErrUnexpectedEOF, syscall.EIO} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

// Remove removes a snapshot with its certificates and note. Those go first, so that a crash does not leave them behind
// to suggest that a snapshot was lost.
func (f Files) Remove(seq message.Seq) error {
	return errors.Join(
		f.RemoveFile(fileName(certPrefix, seq)), f.RemoveFile(fileName(notePrefix, seq)), f.RemoveFile(CheckpointName(seq)), snapshot.Remove(f, seq),
	)
}

// WriteCert makes the certificate of a snapshot durable.
func (f Files) WriteCert(c *message.SnapshotCert) error {
	b, err := wire.AppendSnapshotCert(nil, c)
	if err != nil {
		return err
	}
	return snapshot.WriteFile(f, fileName(certPrefix, c.Seq), b)
}

// ParseCert decodes a certificate and verifies its signatures.
func (f Files) ParseCert(b []byte) (*message.SnapshotCert, error) {
	c, err := wire.DecodeSnapshotCert(b)
	if err == nil && f.Door != nil {
		err = f.Door().SnapshotCert(c)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the certificate of a snapshot: %w", snapshot.ErrDamaged, err)
	}
	return c, nil
}

// Certs returns the valid certificates, oldest first, whether or not their snapshots are there. It leaves out that of a
// provisional snapshot which is not confirmed (spec G9).
func (f Files) Certs() (certs []*message.SnapshotCert, err error) {
	list, err := f.List()
	for i := 0; i < len(list) && err == nil; i++ {
		c, certErr := f.readCert(list[i])
		phase, trialErr := f.trialPhase(list[i])
		err = errors.Join(certErr, trialErr)
		if c != nil && (phase == "" || phase == "confirmed") {
			certs = append(certs, c)
		}
	}
	return certs, err
}

// trialPhase returns the statesync.Phase of a snapshot, which is empty unless it was downloaded provisionally.
func (f Files) trialPhase(seq message.Seq) (string, error) {
	var trial struct {
		Phase string      `json:"phase"`
		Seq   message.Seq `json:"block"`
	}
	b, err := f.readSmall("provisional")
	if json.Unmarshal(b, &trial) == nil && trial.Seq == seq {
		return trial.Phase, err
	}
	return "", err
}

// readCert returns nil if the certificate is missing or damaged, because a snapshot can be used without one.
func (f Files) readCert(seq message.Seq) (*message.SnapshotCert, error) {
	b, err := f.readSmall(fileName(certPrefix, seq))
	if c, invalid := f.ParseCert(b); invalid == nil && c.Seq == seq {
		return c, err
	}
	return nil, err
}

// readSmall reads a whole file, and returns nil if its content is lost.
func (f Files) readSmall(name string) ([]byte, error) {
	b, err := snapshot.ReadFile(f, name)
	if IsDamage(err) {
		return nil, nil
	}
	return b, err
}

// Outcome is the result of an attempt to restore a snapshot.
type Outcome uint8

// The outcomes.
const (
	NotTried Outcome = iota
	Restored
	NotRestored
)

// A note is stored as its SHA-256, followed by the root, the outcome in one byte, and the name of the program.
type note struct {
	root    message.Digest
	outcome Outcome
	program string
}

// WriteNote makes durable that a snapshot is complete, and whether this program restores it.
func (f Files) WriteNote(m *snapshot.Manifest, outcome Outcome) error {
	root := m.Root()
	body := slices.Concat(root[:], []byte{byte(outcome)}, []byte(f.Program))
	sum := sha256.Sum256(body)
	return snapshot.WriteFile(f, fileName(notePrefix, m.Point.Seq), append(sum[:], body...))
}

// RepairNote writes the note of a complete snapshot again if it is missing or damaged.
func (f Files) RepairNote(seq message.Seq) error {
	if n, err := f.readNote(seq); n != nil || err != nil {
		return err
	}
	file, err := snapshot.Open(f, seq)
	if err != nil {
		return err
	}
	defer file.Close()
	return f.WriteNote(&file.Manifest, NotTried)
}

// readNote returns nil if the note is missing or damaged.
func (f Files) readNote(seq message.Seq) (*note, error) {
	b, err := f.readSmall(fileName(notePrefix, seq))
	if len(b) <= 2*sha256.Size {
		return nil, err
	}
	body := b[sha256.Size:]
	if sum := sha256.Sum256(body); !bytes.Equal(sum[:], b[:sha256.Size]) {
		return nil, err
	}
	return &note{root: message.Digest(body), outcome: Outcome(body[sha256.Size]), program: string(body[sha256.Size+1:])}, err
}
