package statetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

const (
	// scanMax is a number of entries that no page of an answer should have.
	scanMax = 20_000
	// scanKindsMax bounds the kinds of keys whose scans are repeated on a large state.
	scanKindsMax = 16
)

// scan is what the runs have shown of the queries whose ranges end in one kind of key.
type scan struct {
	fewest, most int // entries

	// These describe the query with the most.
	call    *call
	input   *input
	lastKey string
}

func (c *checker) noteScan(in *input, query *call, entries int, lastKey string) {
	kind, _, nested := strings.Cut(lastKey, "/")
	if !nested || lastKey[:1] != userKeys {
		kind = lastKey[:1]
	}
	s := c.scans[kind]
	if s == nil {
		if len(c.scans) == scanKindsMax {
			return
		}
		s = &scan{fewest: entries}
		c.scans[kind] = s
	}
	s.fewest = min(s.fewest, entries)
	if entries > s.most {
		*s = scan{s.fewest, entries, query, in, lastKey}
	}
}

// checkScans repeats the longest queries whose length depends on the state, after it has added many entries to their
// ranges. It returns a report if one reads them all.
func (c *checker) checkScans() (report string) {
	for _, kind := range slices.Sorted(maps.Keys(c.scans)) {
		s := c.scans[kind]
		if s.fewest == s.most || c.SmallState || c.scanGrown(s) < scanMax {
			continue
		}
		added := "events"
		if s.lastKey[:1] == userKeys {
			added = fmt.Sprintf("keys like %q", s.lastKey[1:])
		}
		what := fmt.Sprintf("Query has no bound: the %s reads all of %d %s", s.call.text, scanMax, added)
		return what + "\n\nwhere to look\n" + c.locate("Query") + "\nwhat to do\n" + storeprobe.Paragraph(indent, scanGrows)
	}
	return ""
}

// scanGrown returns how many entries a query reads after its last one was copied scanMax times.
func (c *checker) scanGrown(s *scan) (entries int) {
	defer func() { _ = recover() }() // the copies may be invalid, so a panic proves nothing
	value := s.call.before.Get(s.lastKey)
	if len(value) > grownBytes/scanMax {
		return 0
	}
	rules := c.rules
	rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		if s.lastKey[:1] == userKeys {
			tx.Set(copyOfKey(s.lastKey[1:], op.Index), value)
		} else {
			tx.Emit(value[8:]) // after the number of its block
		}
		return nil, nil
	}
	r := c.readers[0].rewound(s.call)
	r.logging = false
	r.level = 0 // a budget would postpone some of the copies
	r.start(rules)
	r.Database().Load(s.call.before, r.seq)
	ops := make([]pbft.Op, scanMax)
	for i := range ops {
		ops[i].Index = i
	}
	r.note("Apply", "")
	r.block(ops)
	r.query(s.input.client, s.input.data, "")
	entries, _ = r.Database().TakeScanned()
	return entries
}
