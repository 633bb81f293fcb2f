package table

import (
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// change is a write of a record.
type change[R any] struct {
	primary       string
	before, after *R    // nil for none
	mismatch      error // not nil if the stored record does not match its type, so that before may lack fields
}

// move is what a change does to one index.
type move struct {
	from, to string   // the state's keys to delete and to set, or ""
	skipped  bool     // from is the key of a skipped record
	progress progress // before the move
}

// reindex moves the entries of the stored record with a key to those of another, which is nil for none.
func (t *Table[K, R]) reindex(tx *state.Tx, key string, r *R) error {
	if len(t.indexes) == 0 {
		return nil
	}
	store := access.Of(tx)
	store.BeginUpkeep()
	defer store.EndUpkeep()
	c := change[R]{primary: key, after: r}
	if value := tx.Get(t.space.at(key)); value != nil {
		c.before = new(R)
		c.mismatch = t.parse(tx, value, c.before)
	}
	if c.mismatch != nil && store.Edition() == 0 {
		store.Fail(c.mismatch)
	}
	moves := make([]move, 0, 8) // a constant capacity keeps them on the stack
	for _, x := range t.indexes {
		m, err := x.plan(tx, c)
		if err != nil {
			return err
		}
		moves = append(moves, m)
	}
	for i, x := range t.indexes {
		x.apply(tx, moves[i], key)
	}
	return nil
}

// plan returns the move for a change, or why the index refuses it.
func (x *index[R]) plan(tx *state.Tx, c change[R]) (move, error) {
	p := x.progress(tx)
	begun := x.since == 0 || tx.Version() >= x.since
	if begun && p.ready() && c.mismatch == nil {
		return x.planPlain(tx, c, p)
	}
	store := access.Of(tx)
	store.Notice(x)
	switch {
	case !begun:
		return move{}, nil
	case store.Edition() == 0:
		return x.planPlain(tx, c, p)
	case p.phase == dormant && !store.Lists(x):
		x.reportNotReady(tx)
	}
	return x.planWithSkips(tx, c, p)
}

// planPlain is plan for an index that is ready, or in edition 0.
func (x *index[R]) planPlain(tx *state.Tx, c change[R], p progress) (move, error) {
	m := move{from: x.entry(c.primary, c.before), to: x.entry(c.primary, c.after)}
	if m.from == m.to {
		return move{}, nil
	}
	if len(m.from) > state.KeyMax || x.unique && ownerOf(tx, m.from) != c.primary { // the record is older than the index
		m.from = ""
	}
	return m, x.admit(tx, m.to, !p.ready())
}

// planWithSkips is plan for a stored record that may be skipped or unfit.
func (x *index[R]) planWithSkips(tx *state.Tx, c change[R], p progress) (move, error) {
	wanted, key := x.locate(tx, c)
	m := move{from: key, to: x.tryEntry(c.primary, c.after), skipped: key != wanted, progress: p}
	switch {
	case c.mismatch != nil && key == "" && p.phase != dormant: // the record may have an entry, which would be left behind
		access.Of(tx).Fail(c.mismatch)
	case m.to == wanted:
		return move{}, nil
	case p.phase == dormant: // only an entry from edition 0 must go
		m.to = ""
	case m.to == unfit: // the write fails, as it does once the index is ready
		m.to = x.entry(c.primary, c.after)
	}
	// Only the store's own scans are sure to end. Any other closes nothing, and skips the old record if its key is taken.
	return m, x.admit(tx, m.to, p.phase == scanning && access.Of(tx).Lists(x))
}

// locate returns the entry that a stored record wants, and the key under which it is indexed or skipped, or "".
func (x *index[R]) locate(v Reader, c change[R]) (wanted, key string) {
	if c.before == nil {
		return "", ""
	}
	wanted = x.tryEntry(c.primary, c.before)
	if ownerOf(v, wanted) == c.primary {
		return wanted, wanted
	}
	for _, entry := range []string{wanted, unfit} {
		if key := x.skippedKey(entry, c.primary); v.Get(key) != nil {
			return entry, key
		}
	}
	return wanted, ""
}

// admit returns why a new entry is refused. closed means that a record which the scan has not reached may want it.
func (x *index[R]) admit(v Reader, entry string, closed bool) error {
	switch {
	case !x.unique || entry == "":
	case closed:
		return x.notReady(v)
	case v.Get(entry) != nil:
		return in(x.space.name, ErrDuplicate)
	}
	return nil
}

func (x *index[R]) apply(tx *state.Tx, m move, primary string) {
	if m.from != "" {
		x.remove(tx, m)
	}
	if m.to != "" {
		tx.Set(m.to, []byte(primary))
	}
}

func (x *index[R]) remove(tx *state.Tx, m move) {
	tx.Delete(m.from)
	corrected := m.skipped
	if !corrected && x.unique && m.progress.skipped > 0 {
		corrected = x.promote(tx, m.from)
	}
	if corrected {
		m.progress.skipped--
		x.setProgress(tx, m.progress)
	}
}
