package table

import (
	"time"

	"github.com/twothirds-bft/twothirds/state"
)

// buildInEdition0 is Index.Build as it was released, and must never change. Its stored progress is the binary logarithm of
// the next step's size in one byte, and then the primary key at which that step begins.
func (x *index[R]) buildInEdition0(tx *state.Tx, deadline string) error {
	if x.progress(tx).ready() {
		return nil
	}
	doublings, from := byte(0), ""
	if progress := tx.Get(x.space.name); len(progress) > 0 {
		doublings, from = progress[0], string(progress[1:])
	}
	count, size := 0, 0
	for key, value := range tx.Range(x.table.at(from), x.table.at(afterTags)) {
		primary := key[len(x.table.at("")):]
		if count == 1<<doublings || size >= stepBytes {
			tx.Set(x.space.name, append([]byte{min(doublings+1, doublingsMax)}, primary...))
			tx.SetDeadline(deadline, time.Time{})
			return nil
		}
		r := x.table.load(tx, value)
		if err := x.add(tx, primary, &r); err != nil {
			return err
		}
		count, size = count+1, size+len(value)
	}
	tx.Set(x.space.name, []byte(built))
	return nil
}

// add indexes a record during a build, unless it has been indexed since the build began.
func (x *index[R]) add(tx *state.Tx, primary string, r *R) error {
	entry := x.entry(primary, r)
	if entry == "" {
		return nil
	}
	switch owner := tx.Get(entry); {
	case owner == nil:
		tx.Set(entry, []byte(primary))
	case string(owner) != primary:
		fields, _ := formatKey(primary)
		return in(x.space.name+", record "+fields, ErrDuplicate)
	}
	return nil
}
