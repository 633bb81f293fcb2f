package statetest

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/result"
)

// The first bytes of keys in the database (docs/format.md).
const (
	userKeys     = "k"
	timeKey      = "c"
	deadlineKeys = "d"
	workKeys     = "keh"   // the application's keys, the events, and the count of deadlines that were set
	shownKeys    = "kefgD" // the application's keys, the events, and the deadlines that are queued or set aside
	nonceKeys    = "j"
	effectKeys   = shownKeys + nonceKeys
)

// call is one call of the application's functions, or a step of the test between such calls.
type call struct {
	expiry

	function string // the field of state.Config, or ""
	text     string // for the report
	result   []byte // as package result decodes it; nil if the call has not returned
	charge   storeprobe.Charge
	staleNow bool // Apply has read a View.Now that is far behind the clocks

	user       string // that Apply has seen
	edition    int    // likewise
	postponed  bool   // the store undoes the call, because the test has used up the budget
	awaitsTime bool   // the store has undone it, because the members have not read their clocks

	clock         time.Time
	seq           message.Seq
	version       uint32
	number        uint64
	before, after statedb.Image // only if the replica is logging
}

func encode(value []byte, err error) []byte {
	if err != nil {
		return append([]byte{result.Failed}, err.Error()...)
	}
	return append([]byte{result.Succeeded}, value...)
}

func (c *call) succeeded() bool { return len(c.result) > 0 && c.result[0] == result.Succeeded }

// hasEffect reports whether the call has changed a key, an event or a deadline.
func (c *call) hasEffect() bool { return differ(c.before, c.after, effectKeys) }

func (c *call) changed(key string) bool { return !equalValues(c.before.Get(key), c.after.Get(key)) }

// created returns the application's keys that the call has added, in order.
func (c *call) created() (keys []string) {
	for key, values := range changes(c.before, c.after, userKeys) {
		if values[0] == nil {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// changes yields the entries that differ and whose keys begin with one of the bytes in kinds. "" stands for all.
func changes(a, b statedb.Image, kinds string) iter.Seq2[string, [2][]byte] {
	return func(yield func(string, [2][]byte) bool) {
		for key, values := range a.Changes(b) {
			if (kinds == "" || strings.Contains(kinds, key[:1])) && !yield(key, values) {
				return
			}
		}
	}
}

func differ(a, b statedb.Image, kinds string) bool {
	for range changes(a, b, kinds) {
		return true
	}
	return false
}

// note records that a call begins.
func (r *replica) note(function, text string) *call {
	c := &call{function: function, text: text, clock: r.clock, seq: r.seq, version: r.version, number: r.number}
	r.running = c
	if r.logging {
		c.before = r.image()
		c.after = c.before
		r.log = append(r.log, c)
	}
	return c
}

// returned records the state after a call, if that has succeeded.
func (r *replica) returned(c *call, err error) error {
	if err != nil || c.postponed {
		return err
	}
	c.result = encode(nil, nil)
	if r.logging {
		c.before = r.last // the store has removed the deadline, or set the version, before the call
		c.after = r.image()
	}
	return nil
}

// endCall records what a call has kept, before the deadlines and the indexes write in its block.
func (r *replica) endCall(ended *history.Call) {
	if !r.logging {
		return
	}
	r.last = r.image()
	if ended.Kind == history.Operation {
		r.running.after = r.last
	}
}

// observed returns the rules with functions that record their calls.
func (r *replica) observed(rules state.Config) state.Config {
	wrapped := rules
	wrapped.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		r.running.user, r.running.edition = tx.User(), access.Of(tx).Edition()
		value, err := rules.Apply(tx, op)
		r.running.staleNow = access.Of(tx).HasReadNow() && r.clock.Sub(tx.Now()) > time.Minute
		return value, r.returned(r.running, err)
	}
	wrapped.Migrate = func(tx *state.Tx) error {
		c := r.note("Migrate", fmt.Sprintf("version %d begins", tx.Version()))
		if rules.Migrate == nil {
			return r.returned(c, nil)
		}
		return r.returned(c, rules.Migrate(tx))
	}
	if rules.Expire != nil {
		wrapped.Expire = r.expire
	}
	if rules.Query != nil {
		wrapped.Query = func(v *state.View, q pbft.Query) ([]byte, error) {
			q.Client = swapZeroKey(q.Client)
			return rules.Query(v, q)
		}
	}
	return wrapped
}

// firstDifference returns the index of the first call that differs in two logs, or the length of the shorter one.
func firstDifference(one, two []*call) int {
	for i := range min(len(one), len(two)) {
		a, b := one[i], two[i]
		if a.text != b.text || !bytes.Equal(a.result, b.result) || a.charge != b.charge || differ(a.after, b.after, "") {
			return i
		}
	}
	return min(len(one), len(two))
}
