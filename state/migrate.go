package state

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/twothirds-bft/twothirds/internal/replica/exec"
	"github.com/twothirds-bft/twothirds/pbft"
)

// TargetVersion returns the version that the members have agreed on. It is above [View.Version] only after a migration
// has failed. That migration runs again when the next version begins, and can then use TargetVersion to act otherwise
// than it did in the past.
func (tx *Tx) TargetVersion() uint32 { return tx.block.Version }

// migrate begins the block's version if that is new (spec X17).
func (x *execution) migrate() {
	initialized := x.get(versionKey) != nil
	if v := x.Version(); x.get(failedKey) != nil && v < x.store.cfg.OldestVersion {
		x.block.Abort(fmt.Errorf("a failed migration has left the state at version %d; run a program that still supports it", v))
	}
	if initialized && x.target() == x.block.Version {
		return
	}
	version, err := x.advance()
	switch {
	case err == nil:
	case initialized:
		x.store.reportFailure("Migrate", strconv.FormatUint(uint64(version), 10), err)
	default: // no older version could serve
		x.block.Abort(migrationError(version, err))
	}
}

func migrationError(version uint32, err error) error {
	return fmt.Errorf("migrate the state to version %d: %w", version, err)
}

// target returns the version of the last block.
func (v *View) target() uint32 {
	if failed := v.get(failedKey); failed != nil {
		return uint32(numberAt(failed, 0))
	}
	return v.Version()
}

// advance runs the migration to the block's version, after those that an earlier failure has left out. It returns the
// version of the last one that it has run.
func (x *execution) advance() (version uint32, err error) {
	version = x.block.Version
	if x.get(failedKey) != nil {
		version = x.Version() + 1
		x.put(failedKey, nil)
	}
	for ; ; version++ {
		if err = x.migrateTo(version); err != nil {
			// The error's text stays out of the state, so that a later program need only fail too.
			x.put(failedKey, numbers(uint64(x.block.Version), uint64(x.block.Seq)))
		}
		if err != nil || version >= x.block.Version {
			return version, err
		}
	}
}

// migrateTo runs one migration. If that fails or panics, it has no effect at all.
func (x *execution) migrateTo(version uint32) (err error) {
	tx := x.begin(new(pbft.Budget)) // nobody could submit a migration again
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v (%s)", p, exec.PanicSite())
		}
		x.store.must(x.db().Err())
		if err != nil {
			x.db().UndoTo(tx.began)
			return
		}
		x.usedTime = x.usedTime || tx.usedTime
	}()
	tx.put(versionKey, binary.BigEndian.AppendUint32(nil, version))
	if x.store.cfg.Migrate == nil {
		return nil
	}
	return tx.run(func() error { return x.store.cfg.Migrate(tx) })
}

// TryVersions runs the migrations to the versions that have not begun, and discards their writes. It returns the newest
// version that the replica may offer, and why the state cannot reach Config.NewestVersion (spec X17).
func (s extended) TryVersions(initialData string) (newest uint32, why error) {
	s.view(func(v *View) {
		defer s.db.UndoTo(0)
		x := &execution{View: *v, block: &pbft.Block{Seq: s.db.Seq(), InitialData: initialData}}
		newest, why = x.tryVersions()
	})
	return newest, why
}

func (x *execution) tryVersions() (newest uint32, why error) {
	cfg := &x.store.cfg
	next := uint64(x.target()) + 1
	switch initialized := x.get(versionKey) != nil; {
	case cfg.Migrate == nil, !initialized && cfg.OldestVersion > 0: // the latter must first fetch a snapshot
		return cfg.NewestVersion, nil
	case !initialized:
		next = 0
	}
	for ; next <= uint64(cfg.NewestVersion); next++ {
		x.block.Seq++
		x.block.Version = uint32(next)
		if version, err := x.advance(); err != nil {
			return uint32(max(next, 1) - 1), fmt.Errorf("version %d is not offered, because a trial has failed: %w", next, migrationError(version, err))
		}
	}
	if failed := x.get(failedKey); failed != nil {
		why = fmt.Errorf("version %d is still serving, because its migration has failed in block %d; correct it in version %d",
			x.Version(), numberAt(failed, 1), next)
	}
	return cfg.NewestVersion, why
}
