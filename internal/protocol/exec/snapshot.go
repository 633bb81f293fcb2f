package exec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// A snapshot is a stream of the session table and the members' offers, each with its length in front, and then the
// application's state (spec C3).

// Snapshot begins a snapshot of the state after the last block, and returns once that state may change again. The
// driver must call rest once, and may do so in another goroutine while further blocks are executed. For a pbft.Freezer
// rest writes the whole snapshot. Another application has written it to w already.
func (x *Executor) Snapshot(w io.Writer) (rest func(io.Writer) error, err error) {
	table, offers := x.table.Freeze(), x.table.AppendOffers(nil)
	sections := func(w io.Writer) error {
		_, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(table.Size())))
		if err == nil {
			_, err = table.WriteTo(w)
		}
		if err == nil {
			_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(offers))), offers...))
		}
		return err
	}
	app, freezes := x.cfg.App.Value.(interface {
		Freeze() (func(io.Writer) error, error)
	})
	if !freezes {
		if err = sections(w); err == nil {
			err = x.SnapshotState(w)
		}
		return func(io.Writer) error { return nil }, err
	}
	var write func(io.Writer) error
	err = x.callFallible(x.snapshotAt(), func() (err error) { write, err = app.Freeze(); return err })
	return func(w io.Writer) error { return errors.Join(sections(w), write(w)) }, err // write runs even if w has failed
}

// SnapshotState writes only the application's state.
func (x *Executor) SnapshotState(w io.Writer) error {
	return x.callFallible(x.snapshotAt(), func() error { return x.cfg.App.Value.(Snapshotter).Snapshot(w) })
}

func (x *Executor) snapshotAt() string { return fmt.Sprintf("snapshot at %d", x.point.Seq) }

// Sections is what precedes the application's state in a snapshot.
type Sections struct{ Table, Offers []byte }

// ReadSections reads the sections from the beginning of a snapshot of the given size.
func ReadSections(r io.Reader, size uint64) (s Sections, err error) {
	if s.Table, err = readSection(r, size); err == nil {
		s.Offers, err = readSection(r, size)
	}
	return s, err
}

func readSection(r io.Reader, most uint64) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	b := make([]byte, min(uint64(binary.BigEndian.Uint32(size[:])), most))
	_, err := io.ReadFull(r, b)
	return b, err
}

// Decode returns the session table of a cluster with these limits and founders.
func (s Sections) Decode(limits session.Config, founders *message.Members) (*session.Table, error) {
	table, err := session.Restore(limits, s.Table)
	if err == nil {
		err = table.FollowOffers(founders, s.Offers)
	}
	return table, err
}

// Download is the application's stream of a snapshot that peers have sent, while it is tested (spec C7).
type Download struct {
	io.Reader

	Seq message.Seq // of the snapshot
}

// Check returns an error unless the session table is the one with this digest and version.
func (s Sections) Check(limits session.Config, founders *message.Members, digest message.Digest, version uint32) error {
	table, err := s.Decode(limits, founders)
	if err != nil {
		return fmt.Errorf("its session table cannot be decoded: %w", err)
	}
	if table.Digest() != digest || table.Version() != version {
		return errors.New("its session table is not the one that its manifest names")
	}
	return nil
}

// Restore has the application restore the state after the block that was loaded, and returns its digest then. The
// caller has called CheckVersion.
func (x *Executor) Restore(state io.Reader) (message.Digest, error) {
	restore := func() error { return x.cfg.App.Value.(Snapshotter).Restore(state) }
	if err := x.callFallible(fmt.Sprintf("restore of snapshot %d", x.point.Seq), restore); err != nil {
		return message.Digest{}, err
	}
	return x.Digest()
}
