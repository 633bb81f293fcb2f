package statedb

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// rebuildPrefix and a recovery generation name a database that is built for that generation. The old one stays where
// every release finds it, and the replica's log decides which of the two counts (spec C6).
const rebuildPrefix = "db.again-"

// unsealedName is a rebuilt database whose generation cannot be in the log yet, so that Open and Close may remove it.
const unsealedName = rebuildPrefix + "new"

func rebuildName(again uint64) string { return fmt.Sprint(rebuildPrefix, again) }

// Dir returns the directory that Open was given.
func (d *DB) Dir() string { return d.dir }

// BeginRebuild continues with an empty database for a new generation. The next Open returns to the present one. The
// caller must have called SettleRebuild.
func (d *DB) BeginRebuild() error {
	return cmp.Or(d.Sync(), d.do(d.buildEmpty), d.switchTo(newName, unsealedName))
}

// SealRebuild makes the new database outlast this process. If it succeeds, the caller may log the generation.
func (d *DB) SealRebuild(again uint64) error {
	err := cmp.Or(d.Sync(), d.switchTo(unsealedName, rebuildName(again)))
	if err != nil {
		return errors.Join(err, d.closeCurrent(), d.fs.RemoveAll(d.path(rebuildName(again))))
	}
	return nil
}

// HasSealed reports whether a database that was rebuilt for a generation awaits SettleRebuild.
func (d *DB) HasSealed(again uint64) bool { return d.exists(rebuildName(again)) }

// SettleRebuild takes the generation that is durable in the log. A database that was rebuilt for it replaces the old
// one, and any other rebuilt one is removed.
func (d *DB) SettleRebuild(logged uint64) error {
	return d.do(func() error {
		names, err := d.fs.List(d.path(""))
		for i := 0; i < len(names) && err == nil; i++ {
			switch name := names[i]; {
			case name == rebuildName(logged):
				err = d.finishRebuild(name)
			case strings.HasPrefix(name, rebuildPrefix):
				err = d.abandonRebuild(name)
			}
		}
		return err
	})
}

func (d *DB) finishRebuild(name string) error {
	leftByCrash := d.name != name
	err := cmp.Or(d.Sync(), d.switchTo(name, currentName))
	if err == nil && leftByCrash { // a record of damage may have meant this one, and Open has removed it
		return d.Check()
	}
	return err
}

func (d *DB) abandonRebuild(name string) error {
	if d.name == name { // the replica is started a second time with this DB
		d.name = currentName
		if err := d.reopen(); err != nil {
			return err
		}
	}
	return cmp.Or(d.fs.RemoveAll(d.path(name)), d.syncDir(d.path("")))
}
