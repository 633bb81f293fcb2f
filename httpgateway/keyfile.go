package httpgateway

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/storage"
)

var errDamaged = errors.New("idempotency.db is damaged")

func damaged(cause any) error {
	return fmt.Errorf("%w (%v); if you start without it, repeated requests execute again", errDamaged, cause)
}

// keyFile is the database of the idempotency keys. It turns damage into an error, which all later uses get too.
type keyFile struct {
	path   string
	db     *bbolt.DB
	opened os.FileInfo
	newest atomic.Int64 // the id of the last transaction that was committed

	intact   context.Context // ends with the damage as its cause
	condemn  context.CancelCauseFunc
	panicked atomic.Bool
}

func openKeyFile(path string) (*keyFile, error) {
	f := &keyFile{path: path}
	f.intact, f.condemn = context.WithCancelCause(context.Background())
	err := f.guard(f.open)
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%w; give each gateway its own directory", storage.ErrLocked)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, damaged(err)
	}
	return f, err
}

func openBolt(path string) (*bbolt.DB, error) {
	return bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Nanosecond, FreelistType: bbolt.FreelistMapType})
}

func (f *keyFile) open() (err error) {
	if _, err := os.Lstat(f.path); errors.Is(err, os.ErrNotExist) {
		if err := f.create(); err != nil {
			return err
		}
	}
	if f.opened, err = os.Stat(f.path); err != nil {
		return err
	}
	if f.opened.Size() < 4*4096 { // bbolt has at least four pages, and would take an empty file for a new one
		return damaged("it is truncated")
	}
	dir := filepath.Dir(f.path)
	if err := errors.Join(durable.Sync(dir), durable.Sync(filepath.Join(dir, ".."))); err != nil {
		return err
	}
	f.db, err = openBolt(f.path)
	return err
}

// create makes an empty database. It gets its name last, so that a crash or a full disk leaves no damaged one.
func (f *keyFile) create() error {
	draft, err := os.CreateTemp(filepath.Split(f.path + ".new"))
	if err != nil {
		return err
	}
	defer os.Remove(draft.Name())
	defer draft.Close()
	db, err := openBolt(draft.Name())
	if err != nil {
		return err
	}
	if err := db.Close(); err != nil {
		return err
	}
	err = durable.Commit(draft, f.path, false)
	if errors.Is(err, os.ErrExist) { // another gateway was faster, and the lock decides between the two
		return nil
	}
	return err
}

// guard runs a use of the database. bbolt panics at a damaged page and may then keep its locks. Each use therefore has
// a goroutine of its own, which is abandoned once any use has found damage. After an error, the caller must not touch
// what the use writes.
func (f *keyFile) guard(use func() error) error {
	if f.intact.Err() != nil {
		return context.Cause(f.intact)
	}
	done := make(chan error, 1)
	go func() {
		debug.SetPanicOnFault(true) // the file is mapped, and may have been truncated
		defer func() {
			if p := recover(); p != nil {
				f.panicked.Store(true)
				f.condemn(damaged(p))
			}
		}()
		done <- use()
	}()
	select {
	case err := <-done:
		if errors.Is(err, errDamaged) {
			f.condemn(err)
		}
		return err
	case <-f.intact.Done():
		return context.Cause(f.intact)
	}
}

func (f *keyFile) read(use func(*bbolt.Tx) error) error {
	return f.guard(func() error { return f.db.View(use) })
}

// write commits a transaction. It must not be called concurrently.
func (f *keyFile) write(use func(*bbolt.Tx) error) error {
	return f.guard(func() error {
		return f.db.Update(func(tx *bbolt.Tx) error {
			if err := f.check(tx); err != nil {
				return err
			}
			id := int64(tx.ID())
			tx.OnCommit(func() { f.newest.Store(id) })
			return use(tx)
		})
	})
}

// check finds what others have done to the file. bbolt would go on, and keys would be missing at once or after a
// restart. It must not be called concurrently with another write.
func (f *keyFile) check(tx *bbolt.Tx) error {
	base := int64(tx.ID())
	if tx.Writable() {
		base--
	}
	now, err := os.Stat(f.path)
	switch {
	case errors.Is(err, os.ErrNotExist), err == nil && !os.SameFile(now, f.opened):
		return damaged("it was removed or replaced")
	case err != nil:
		return err
	case now.Size() < tx.Size():
		return damaged("it is truncated")
	case base < f.newest.Load():
		return damaged("it has gone back to an earlier state")
	}
	return nil
}

// close closes the database. After a panic it stays open, because bbolt might wait forever for its own locks.
func (f *keyFile) close() error {
	if f.panicked.Load() {
		return nil
	}
	return f.db.Close()
}
