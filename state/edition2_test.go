package state_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/storequery"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/signed"
	"github.com/twothirds-bft/twothirds/state/table"
)

// Edition 2 is frozen (spec X21). Never update these scenarios or their transcripts in testdata/edition2.

// due returns an operation that sets deadlines which run at the end of its block.
func due(names ...string) func(*state.Tx) (any, error) {
	return func(tx *state.Tx) (any, error) {
		for _, name := range names {
			tx.SetDeadline(name, time.Time{})
		}
		return "", nil
	}
}

func retrySetAside(tx *state.Tx) (any, error) {
	tx.RetrySetAside()
	return "", nil
}

func readTimes(v *state.View, key string, times int) {
	for range times {
		v.Get(key)
	}
}

func TestFormatOfEdition2Adoption(t *testing.T) {
	editions := []int{1, 2, 1}
	s := newTranscript(t, state.Config{NewestVersion: 2, Migrate: func(tx *state.Tx) error {
		tx.Get("before")
		tx.AdoptEdition(editions[tx.Version()])
		tx.Get("after")
		return nil
	}})

	s.block("edition 1 counts no reads")
	s.version++
	s.block("reads count from the adoption on")
	s.version++
	s.block("a migration back to edition 1 fails")

	s.check("edition2/adoption.txt")
}

// failingDeadline fails in the way that its name says, until the key "fixed" is set. It then records its turn in an event.
func failingDeadline(tx *state.Tx, name string) error {
	tx.Emit([]byte(name))
	if tx.Get("fixed") != nil {
		return nil
	}
	tx.Keep()
	switch name {
	case "panic":
		panic("bug")
	case "limit":
		tx.Set(strings.Repeat("k", 4097), nil)
	case "retry":
		tx.Set("fixed", []byte{1})
		tx.RetrySetAside()
	}
	return map[string]error{
		"error": errors.New("no"), "aside": fmt.Errorf("wrapped: %w", state.ErrSetAside), "old panic": state.ErrPanic, "not ready": table.ErrNotReady,
	}[name]
}

func TestFormatOfEdition2Deadlines(t *testing.T) {
	s := newTranscript(t, state.Config{NewestVersion: 1, Migrate: adopting(2), Expire: failingDeadline})

	s.do("a panic sets a deadline aside, despite Keep", due("panic"))
	s.do("so does a limit", due("limit"))
	s.do("so does ErrSetAside", due("aside"))
	s.do("so does ErrPanic", due("old panic"))
	s.do("so does ErrNotReady", due("not ready"))
	s.do("another error uses the deadline up", due("error"))
	s.do("the reasons", func(tx *state.Tx) (any, error) { return maps.Collect(tx.SetAside("")), nil })
	s.do("one that is set aside is still set", func(tx *state.Tx) (any, error) {
		_, ok := tx.Deadline("panic")
		return ok, nil
	})
	s.do("cancel one", func(tx *state.Tx) (any, error) {
		tx.CancelDeadline("old panic")
		return "", nil
	})
	s.do("set one anew", due("limit"))
	s.do("an operation retries them", retrySetAside)
	s.version++
	s.block("a version retries them")
	s.do("a deadline that retries them ends the block's deadlines", due("retry", "later"))
	s.block("they run in their order, before the later one")

	s.check("edition2/deadlines.txt")
}

func TestFormatOfEdition2Allowances(t *testing.T) {
	s := newTranscript(t, state.Config{Migrate: adopting(2), Expire: func(tx *state.Tx, name string) error {
		if name[0] == 'r' {
			readTimes(&tx.View, "", 125_000)
			return nil
		}
		return state.ErrSetAside
	}})
	var long []string
	for i := range 200 {
		long = append(long, fmt.Sprintf("%03d%s", i, strings.Repeat("n", 2000)))
	}

	s.do("deadlines go on until they have read more than one call may", due("r1", "r2", "r3", "r4"))
	s.block("the last one runs")
	s.do("many long deadlines are set aside", due(long...))
	s.do("their return takes several blocks, in which no deadline runs", retrySetAside)
	s.block("it goes on")

	s.check("edition2/allowances.txt")
}

func TestFormatOfEdition2Limits(t *testing.T) {
	longtest.Slow(t)
	var nest func(v *state.View, depth int)
	nest = func(v *state.View, depth int) {
		for range v.Prefix("small") {
			if depth > 1 {
				nest(v, depth-1)
			}
		}
	}
	s := newTranscript(t, state.Config{Migrate: adopting(2), Query: func(v *state.View, _ pbft.Query) ([]byte, error) {
		readTimes(v, "", 250_001)
		return nil, nil
	}})
	try := func(title string, f func(*state.View)) {
		s.do(title, func(tx *state.Tx) (any, error) {
			f(&tx.View)
			return "", nil
		})
	}

	s.do("an entry of 1 MiB, and a small one", func(tx *state.Tx) (any, error) {
		tx.Set("large", make([]byte, 1<<20-len("large")))
		tx.Set("small", []byte{1})
		return "", nil
	})
	try("250,000 entries", func(v *state.View) { readTimes(v, "", 250_000) })
	try("one more", func(v *state.View) { readTimes(v, "", 250_001) })
	try("256 MiB", func(v *state.View) { readTimes(v, "large", 256) })
	try("one more byte", func(v *state.View) {
		readTimes(v, "large", 256)
		v.Get("k")
	})
	try("1,000 nested loops", func(v *state.View) { nest(v, 1000) })
	try("one more loop", func(v *state.View) { nest(v, 1001) })
	s.ask("a query has the same limit", nil)

	s.check("edition2/limits.txt")
}

func TestFormatOfEdition2Indexes(t *testing.T) {
	tenants := newTenants()
	byMail := tenants.byMail()
	s := newTranscript(t, state.Config{NewestVersion: 1, Migrate: adopting(2), Indexes: []state.Index{byMail}, Expire: func(tx *state.Tx, key string) error {
		r, _ := byMail.Get(tx, key)
		tx.Emit(fmt.Append(nil, r))
		return nil
	}})
	list := func(from string) func(*state.Tx) (any, error) {
		return func(tx *state.Tx) (any, error) { return slices.Collect(byMail.All(tx, table.Range{From: from})), nil }
	}

	s.do("a duplicate, and a record that panics", tenants.put(1, "@a", "@a", "bad", "@b", "@c", "@d", "@e", "@f", "@g", "@h", "@i", "@j"))
	s.version++
	s.do("a deadline waits for the scan, and speeds it up", due("b", "a"))
	s.do("the record that panics blocks every read, so both deadlines are set aside", list("i"))
	s.do("correct that record", tenants.put(3, "@k"))
	s.do("a read that does not reach the duplicate", list("i"))
	s.do("one that does", list("a"))
	s.do("only the deadline that reaches it is set aside again", retrySetAside)
	s.do("it returns when the index is ready", tenants.put(2, "@l"))

	s.check("edition2/indexes.txt")
}

// Clients of this release depend on these answers, which editions 1 and 2 share.
func TestFormatOfEdition2Clients(t *testing.T) {
	require.Equal(t, "twothirds-withdrawal", signed.Withdrawal)
	s := newSignedTranscript(t)
	op := envelope(t, "alice", "shop", 7, "+")
	e, err := signed.Parse(op)
	require.NoError(t, err)

	s.block("edition 0")
	s.version++
	s.block("nonce 7 at 100 s", op, []byte("twothirds clock reading: 100000000000 to 100000000000 ns, after block 1"))
	s.ask("the highest nonce", []byte(storequery.Nonce(e.User)))
	s.ask("the time", []byte(storequery.Time))

	s.check("edition2/clients.txt")
}
