package statedb

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A reset moves the databases into a subdirectory, whose name has the prefix and a number. It also has the suffix until
// the reset is complete.
const (
	ResetPrefix      = "reset-"
	UnfinishedSuffix = ".unfinished"
)

// IsUnfinishedReset reports whether a name in the directory of a state was left by an interrupted reset.
func IsUnfinishedReset(name string) bool {
	return strings.HasPrefix(name, ResetPrefix) && strings.HasSuffix(name, UnfinishedSuffix)
}

// IsData reports whether a name in the directory of a state is a database, or the record of its damage.
func IsData(name string) bool {
	return slices.Contains([]string{currentName, newName, oldName, checkName}, name) || strings.HasPrefix(name, rebuildPrefix)
}

// IsOwn reports whether a name in the directory of a state is data, or was created by a reset.
func IsOwn(name string) bool {
	return IsData(name) || strings.HasPrefix(name, ResetPrefix)
}

// checkReset refuses a directory in which a reset was interrupted, because any part of the state may be missing.
func (d *DB) checkReset() error {
	names, err := d.fs.List(d.path(""))
	if slices.ContainsFunc(names, IsUnfinishedReset) {
		err := fmt.Errorf("state in %s: a reset was interrupted, and has lost nothing", d.dir)
		return remedy.Mark(err, remedy.Symptom{Kind: remedy.HalfReset, Dir: d.dir})
	}
	return d.Fail(err)
}

// Lock takes the lock that Open takes, and does not open the database.
func Lock(dir string) (io.Closer, error) {
	lock, err := vfs.Default.Lock(vfs.Default.PathJoin(dir, lockName))
	if err != nil {
		return nil, explainLock(dir, err)
	}
	return lock, nil
}

// LastBlock returns the last block in the state of a directory that the caller has locked, and its meta if that is
// still stored and readable. It changes no data.
func LastBlock(dir string) (seq message.Seq, meta []byte, err error) {
	d := &DB{fs: vfs.Default, dir: dir, name: currentName, options: Options{ReadOnly: true, CacheBytes: 1 << 20}}
	err = d.do(d.openCurrent)
	if err == nil {
		meta, _ = d.Meta(d.seq) // the number is of use without it
	}
	return d.seq, meta, errors.Join(err, d.closeCurrent())
}
