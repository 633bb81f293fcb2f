package state

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
)

// source is a database or a snapshot file that a subcommand reads.
type source struct {
	io.Closer
	statedb.Summary

	path string
	walk func(visit func(key, value []byte) error) error
	err  error // why entries has ended early, or has not matched the digest
}

func (s *source) String() string {
	return fmt.Sprintf("%s: block %d, digest %s", s.path, s.Seq, s.Digest.Hex())
}

// entries lends the entries in order, and then sets s.err.
func (s *source) entries(ctx context.Context) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		s.err = s.walk(func(key, value []byte) error {
			if !yield(string(key), value) {
				return context.Canceled
			}
			return ctx.Err()
		})
	}
}

// openSource opens one of the paths that pathHelp lists.
func openSource(path string) (*source, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() && filepath.Ext(path) != ".toml" {
		return openSnapshot(path)
	}
	if log, err := setup.FindLog(path); log != nil { // a node.toml also names a log that is lost
		path = cli.AppDir(log.Dir)
	} else if !info.IsDir() {
		return nil, err
	}
	if err := checkRegular(path); err != nil {
		return nil, err
	}
	db, err := statedb.Open(path, statedb.Options{ReadOnly: true, CacheBytes: 1 << 20})
	if errors.Is(err, os.ErrNotExist) && !errors.Is(err, statedb.ErrDamaged) {
		return nil, fmt.Errorf("%w; pass a replica's node.toml, or its --app-dir if it has one", err)
	} else if err != nil {
		return nil, err
	}
	digest, err := db.Digest()
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &source{Closer: db, Seq: db.Seq(), Digest: digest, path: path, walk: db.Walk}, nil
}

// checkRegular refuses a state with a file that is not regular, because somebody else may have supplied it. Pebble would
// wait for the writer of a pipe, and truncate the target of a link in the place of a lock.
func checkRegular(dir string) error {
	entries, err := os.ReadDir(filepath.Join(dir, "db"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	paths := []string{filepath.Join(dir, "LOCK")}
	for _, e := range entries {
		paths = append(paths, filepath.Join(dir, "db", e.Name()))
	}
	for _, path := range paths {
		if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
			return fmt.Errorf("%w: %s is not a regular file", statedb.ErrDamaged, path)
		}
	}
	return nil
}

func openSnapshot(path string) (*source, error) {
	blocks, _ := snapshot.List(oneFile{path: path}) // FileNames does not fail
	if len(blocks) == 0 {
		return nil, fmt.Errorf("%s is neither a node.toml nor a snapshot file, whose name is snapshot- and 16 hexadecimal digits", path)
	}
	if err := configfile.CheckRegular(path); err != nil {
		return nil, err
	}
	file, err := snapshot.Open(oneFile{path: path}, blocks[0])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	s := &source{Closer: file, Seq: file.Point.Seq, Digest: file.State, path: path}
	s.walk = func(visit func(key, value []byte) error) error {
		r := file.Reader()
		_, err := exec.ReadSections(r, file.Size)
		if err == nil {
			err = statedb.WalkSnapshot(r, s.Digest, visit)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		return nil
	}
	return s, nil
}

// oneFile lets package snapshot read a file that is not beside a log.
type oneFile struct {
	storage.Files // nil

	path string
}

func (o oneFile) FileNames() ([]string, error) { return []string{filepath.Base(o.path)}, nil }

func (o oneFile) OpenFile(string) (storage.File, error) {
	f, err := os.Open(o.path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return struct {
		*os.File
		os.FileInfo
	}{f, info}, nil
}
