package statesync

import (
	"errors"
	"io"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// File is an open snapshot that was read to its end without an error.
type File struct {
	*snapshot.Snapshot
	exec.Sections

	App io.Reader // the application's stream
}

// Open opens a snapshot and reads all of it first, so that the application never gets a part of a damaged one.
func (s *Files) Open(seq message.Seq) (f *File, err error) {
	file, err := snapshot.Open(s.Dir, seq)
	if err != nil {
		return nil, err
	}
	f = &File{Snapshot: file, App: file.Reader()}
	_, err = io.Copy(unlessStopped{io.Discard, s}, file.Reader())
	if err == nil {
		f.Sections, err = exec.ReadSections(f.App, file.Size)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

// Whole reports whether the snapshot of a block can be read to its end.
func (s *Files) Whole(seq message.Seq) bool {
	return s.Dir.Verify(seq, message.Digest{}, unlessStopped{io.Discard, s}) == nil
}
