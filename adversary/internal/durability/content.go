package durability

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/storage"
)

// prefix returns how many of the written records the log has, which must be at least so many. Without entries, it compares only
// the states.
func (l *Log) prefix(least int, entries bool) (int, error) {
	var found []storage.Record
	first := max(l.First(), l.removed, 1)
	if entries {
		var err error
		if found, err = l.Heads(first, max(l.Last(), first), storage.EntryBytesMax); err != nil {
			return 0, fmt.Errorf("its entries cannot be read: %w", err)
		}
	}
	for n := len(l.written); n >= least; n-- {
		if l.hasStates(l.written[:n]) && (!entries || slices.EqualFunc(found, l.entriesIn(l.written[:n]), sameEntry)) {
			return n, nil
		}
	}
	return 0, fmt.Errorf("it has lost or changed some of the first %d of its %d records", least, len(l.written))
}

func sameEntry(a, b storage.Record) bool { return a.Index == b.Index && bytes.Equal(a.Data, b.Data) }

// hasStates reports whether each slot has its last value among some records.
func (l *Log) hasStates(recs []storage.Record) bool {
	var want [256][]byte
	for i := range recs {
		want[recs[i].Slot] = recs[i].Data
	}
	for slot := 1; slot < len(want); slot++ {
		if !bytes.Equal(l.State(uint8(slot)), want[slot]) {
			return false
		}
	}
	return true
}

// entriesIn returns the entries among some records that must be retained, in the order in which a log returns them.
func (l *Log) entriesIn(recs []storage.Record) (list []storage.Record) {
	for _, r := range recs {
		if r.Slot == 0 && r.Index >= l.removed {
			list = append(list, r)
		}
	}
	slices.SortStableFunc(list, func(a, b storage.Record) int { return cmp.Compare(a.Index, b.Index) })
	return list
}

// compareFiles checks that each file is as its last change has left it.
func (l *Log) compareFiles() error {
	for _, name := range slices.Sorted(maps.Keys(l.files)) {
		data, err := l.readFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if name != l.changing && !bytes.Equal(data, l.files[name]) {
			return fmt.Errorf("after a crash, its file %s has lost its last change", name)
		}
	}
	return nil
}

func (l *Log) readFile(name string) ([]byte, error) {
	f, err := l.OpenFile(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
}
