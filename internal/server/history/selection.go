package history

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// selection says what to print.
type selection struct {
	from, to uint64
	senders  []string // public keys as crypto.FormatPublic writes them; nil for all
	keys     []string // see keyPattern; nil for all
}

// filter applies a selection. It remembers what each flag has matched, because an auditor could take an empty output for
// proof that nothing has happened.
type filter struct {
	selection

	patterns            []keyPattern
	keyHits, senderHits []hit
	inBlocks            bool              // a call was in the selected blocks
	examples            map[string]string // a name in each table and index that was seen
}

// hit says how far the matches of a flag have come.
type hit int

const (
	hitNone     hit = iota
	hitExcluded     // by another flag
	hitPrinted
)

func (h *hit) note(printed bool) {
	*h = max(*h, hitExcluded)
	if printed {
		*h = hitPrinted
	}
}

func newFilter(s selection) *filter {
	f := &filter{selection: s, keyHits: make([]hit, len(s.keys)), senderHits: make([]hit, len(s.senders)), examples: make(map[string]string)}
	for _, key := range s.keys {
		f.patterns = append(f.patterns, parseKey(key))
	}
	return f
}

// hasKey reports whether a key is selected. wanted says whether the other flags let it be printed.
func (f *filter) hasKey(key string, wanted bool) (found bool) {
	if f.keys == nil {
		return true
	}
	name, _ := storeprobe.DescribeRecord(key, nil)
	if space, _, ok := strings.Cut(name, "("); ok {
		f.examples[space] = name
	}
	for i, p := range f.patterns {
		if p.matches(key, name) {
			f.keyHits[i].note(wanted)
			found = true
		}
	}
	return found
}

// narrow removes the writes of other keys from a call, and reports whether the call is selected.
func (f *filter) narrow(c *Call) bool {
	sent := func(sender string) bool {
		return c.Kind == Operation && (sender == c.User || sender == crypto.FormatPublic(c.Client))
	}
	inBlocks := f.from <= uint64(c.Block) && uint64(c.Block) <= f.to
	f.inBlocks = f.inBlocks || inBlocks
	wanted := inBlocks && (f.senders == nil || slices.ContainsFunc(f.senders, sent))
	c.Writes = slices.DeleteFunc(c.Writes, func(w Write) bool { return !f.hasKey(w.Key, wanted) })
	selected := wanted && (f.keys == nil || len(c.Writes) > 0)
	for i, sender := range f.senders {
		if sent(sender) {
			f.senderHits[i].note(selected)
		}
	}
	return selected
}

// warn names each flag that has selected nothing among the entries of a state, or else among the calls.
func (f *filter) warn(w io.Writer, entries bool) {
	if !entries && !f.inBlocks && (f.from > 0 || f.to < math.MaxUint64) {
		fmt.Fprintln(w, "Warning: this history has no operation, deadline or migration in the blocks that --from and --to select.")
	}
	for i, sender := range f.senders {
		f.senderHits[i].warn(w, "--sender "+sender, "operation in this history. Without the flag, the output names all users and clients.")
	}
	searched := "write in this history. "
	if entries {
		searched = "entry after that block. "
	}
	for i, key := range f.keys {
		f.keyHits[i].warn(w, "--key "+storeprobe.Quote([]byte(key)), searched+f.advice(f.patterns[i].space))
	}
}

func (h hit) warn(w io.Writer, flag, missing string) {
	switch h {
	case hitNone:
		fmt.Fprintf(w, "Warning: %s matches no %s\n", flag, missing)
	case hitExcluded:
		fmt.Fprintf(w, "Warning: %s matches only calls that the other flags exclude.\n", flag)
	}
}

func (f *filter) advice(space string) string {
	const listing = "To list all keys, pass --entries without --key."
	switch example, seen := f.examples[space]; {
	case seen:
		return fmt.Sprintf("The keys of %s look like %.200s. %s", space, example, listing)
	case len(f.examples) > 0:
		return fmt.Sprintf("These tables and indexes occur: %s. %s", strings.Join(slices.Sorted(maps.Keys(f.examples)), ", "), listing)
	}
	return listing
}
