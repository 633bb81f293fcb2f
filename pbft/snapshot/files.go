package snapshot

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/twothirds-bft/twothirds/storage"
)

// WriteFile writes a whole file, durably.
func WriteFile(files storage.Files, name string, data []byte) error {
	f, err := files.CreateFile(name)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Commit()
	}
	return errors.Join(err, f.Close())
}

// ReadFile reads a whole file. It returns nil if the file does not exist.
func ReadFile(files storage.Files, name string) ([]byte, error) {
	f, err := files.OpenFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	b := make([]byte, f.Size())
	_, err = f.ReadAt(b, 0)
	if len(b) == 0 {
		err = nil
	}
	if err != nil {
		err = fmt.Errorf("file %s: %w", name, err)
	}
	return b, errors.Join(err, f.Close())
}
