package statesync

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/storage"
)

// guardedFiles stops the replica as soon as any change to the files reports storage.ErrBroken, which follows a failed
// sync of their directory (spec R3). Other errors concern only one file, and the replica does without that file.
type guardedFiles struct {
	storage.Files

	stop func(error)
}

func (g guardedFiles) check(err error) error {
	if errors.Is(err, storage.ErrBroken) {
		err = fmt.Errorf("%w: %w", logstore.ErrDurability, err)
		g.stop(err)
	}
	return err
}

func (g guardedFiles) CreateFile(name string) (storage.NewFile, error) {
	f, err := g.Files.CreateFile(name)
	if err != nil {
		return nil, g.check(err)
	}
	return guardedNewFile{f, g}, nil
}

func (g guardedFiles) OpenWritable(name string) (storage.WritableFile, error) {
	f, err := g.Files.OpenWritable(name)
	return f, g.check(err)
}

func (g guardedFiles) RenameFile(from, to string) error { return g.check(g.Files.RenameFile(from, to)) }

func (g guardedFiles) RemoveFile(name string) error { return g.check(g.Files.RemoveFile(name)) }

type guardedNewFile struct {
	storage.NewFile

	files guardedFiles
}

func (f guardedNewFile) Commit() error { return f.files.check(f.NewFile.Commit()) }

func (e scratchError) Error() string { return string(e) }
