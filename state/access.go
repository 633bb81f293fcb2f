package state

import (
	"fmt"
	"iter"

	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

func init() {
	access.Of = func(view any) access.View {
		v, ok := view.(interface{ accessed() accessedView })
		if !ok {
			panic(fmt.Sprintf("table: a %T is not supported as a Reader; pass a *state.View or a *state.Tx", view))
		}
		return v.accessed()
	}
}

// accessedView implements access.View.
type accessedView struct{ *View }

func (v *View) accessed() accessedView { return accessedView{v} }

// Fail implements access.View.
func (v accessedView) Fail(err error) { v.end(err) }

// Descend implements access.View.
func (v accessedView) Descend(from, to string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { v.loop(v.db().Descend, userPrefix+from, userPrefix+to, yield) }
}

// Lend implements access.View.
func (v accessedView) Lend(prefix string, rest []byte) []byte {
	value, err := v.db().Lend(userPrefix + prefix + string(rest))
	v.store.must(err)
	v.countRead(len(prefix) + len(rest) + len(value))
	if v.store.keysRead != nil {
		v.noteRead(prefix + string(rest))
	}
	if v.observed() {
		v.store.observer.LookedUp(prefix+string(rest), value != nil)
	}
	return value
}

// CountRead implements access.View.
func (v accessedView) CountRead(bytes int) { v.countRead(bytes) }

// BeginUpkeep implements access.View.
func (v accessedView) BeginUpkeep() { v.upkeep++ }

// EndUpkeep implements access.View.
func (v accessedView) EndUpkeep() { v.upkeep-- }

// Need implements access.View.
func (v accessedView) Need(index access.Index, err error) {
	if !v.repeatable {
		return
	}
	if v.ended == nil {
		v.needs = index
	}
	v.end(err)
}

// NoteReady implements access.View.
func (v accessedView) NoteReady() { v.recallAside() }

// Edition implements access.View.
func (v accessedView) Edition() int { return v.edition() }

// Observer implements access.View.
func (v accessedView) Observer() access.Observer {
	v.db() // panics if the view has ended
	return v.store.observer
}

// FailsOnPanic implements access.View.
func (v accessedView) FailsOnPanic() bool { return v.store.failOnPanic }

// Lists implements access.View.
func (v accessedView) Lists(index access.Index) bool {
	return v.store.indexes.find(index.Name()) != nil
}

// Notice implements access.View.
func (v accessedView) Notice(index access.Index) { v.store.indexes.notice(index) }

// FirstUse implements access.View.
func (v accessedView) FirstUse(index access.Index) bool {
	used := v.store.indexes.used
	if used == nil || used[index.Name()] || v.foundingEdition() == 0 {
		return false
	}
	v.store.indexes.markUsed(index.Name())
	return true
}

// Stop implements access.View.
func (v accessedView) Stop(err error) {
	v.store.must(v.db().Fail(fmt.Errorf("%w: %w", statedb.ErrRules, err)))
}

// Deployment implements access.View.
func (v accessedView) Deployment() string { return v.deployment() }

// HighestNonce implements access.View.
func (v accessedView) HighestNonce(user string) uint64 {
	w := v.window(user)
	if len(w.highest) == 0 {
		return w.inherited
	}
	return max(w.inherited, w.highest[len(w.highest)-1].nonce())
}

// HasReadNow implements access.View.
func (v accessedView) HasReadNow() bool { return v.readNow }

// Needed implements access.View.
func (v accessedView) Needed() access.Index { return v.needs }

// observed reports whether the store's Observer is to learn of a look-up.
func (v *View) observed() bool { return v.store.observer != nil && v.upkeep == 0 }

// Observe implements access.Store.
func (s extended) Observe(o access.Observer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observer = o
}
