package state

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
)

// This file has the methods for packages adversary and statetest, and for the flag --check.

func init() { cli.ImportsState = true }

// Database returns the store's database.
func (s extended) Database() *statedb.DB { return s.db }

// Read lends f a View.
func (s extended) Read(f func(*View)) { s.view(f) }

// Expect implements access.Store.
func (s extended) Expect(op pbft.Op) {
	s.view(func(v *View) { s.expect(op, v.deployment(), new(reads)) })
}

// Function implements storeprobe.Store.
func (s extended) Function(name string) any {
	c := &s.cfg
	return map[string]any{
		"Apply": c.Apply, "Query": c.Query, "AdmitClient": c.AdmitClient, "AdmitWatcher": c.AdmitWatcher, "Migrate": c.Migrate, "Expire": c.Expire,
	}[name]
}

// InMemory implements storeprobe.Store.
func (s extended) InMemory(app any) func() pbft.Application {
	if _, plain := app.(*Store); !plain {
		return nil
	}
	return func() pbft.Application {
		empty, err := s.cfg.Open(statedb.InMemory)
		s.must(err)
		return empty
	}
}

// TryInitialData runs the migration of block 1 on a new state in memory, and returns its error. Rules that no longer
// support version 0 never run it, and pass.
func (s extended) TryInitialData(data string, level uint32) (err error) {
	if s.cfg.OldestVersion > 0 {
		return nil
	}
	s.onEmptyState(data, level, func(x *execution) { err = x.migrateTo(0) })
	if err != nil {
		return migrationError(0, err)
	}
	return nil
}

// CheckReset implements storeprobe.Store.
func (s extended) CheckReset(initialData string, version uint32) (err error) {
	s.view(func(v *View) {
		x := &execution{View: *v, block: &pbft.Block{Seq: s.db.Seq() + 1, Version: version, InitialData: initialData}}
		err = x.checkReset()
	})
	return err
}

// Entries implements storeprobe.Store.
func (s extended) Entries() map[string][]byte {
	entries := make(map[string][]byte)
	s.view(func(*View) {
		s.must(s.db.Range(asidePrefix, statedb.End, func(key string, value []byte) bool {
			entries[key] = value
			return true
		}))
	})
	return entries
}

// Differences implements storeprobe.Store. It leaves out the store's bookkeeping, unless nothing else differs.
func (extended) Differences(one, two map[string][]byte) []storeprobe.Difference {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(one)), maps.Keys(two))
	slices.Sort(keys)
	var own, effects, bookkeeping []storeprobe.Difference
	for _, key := range slices.Compact(keys) {
		values := [2][]byte{one[key], two[key]}
		if (values[0] == nil) == (values[1] == nil) && bytes.Equal(values[0], values[1]) {
			continue
		}
		switch key[:1] {
		case userPrefix:
			name, _ := storeprobe.Entry(key[1:], nil)
			own = append(own, difference("key "+name, key, values))
		case eventPrefix:
			effects = append(effects, difference("event", key, values))
		case scheduledPrefix, unstartedPrefix, asidePrefix:
			effects = append(effects, difference("deadline", key, values))
		default:
			bookkeeping = append(bookkeeping, difference("store", key, values))
		}
	}
	if len(own)+len(effects) == 0 {
		return bookkeeping
	}
	return append(own, effects...)
}

func difference(name, key string, values [2][]byte) storeprobe.Difference {
	d := storeprobe.Difference{Name: name, Sides: [2]string{"missing", "missing"}}
	for i, value := range values {
		if value != nil {
			d.Sides[i] = strings.TrimPrefix(describe(key, value, values[1-i], false), name+" = ")
		}
	}
	return d
}
