package statetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/state"
)

const (
	// writesToExceed is a number of writes that exceeds state.WritesMax, because each counts with at least 128 bytes.
	writesToExceed = state.WritesMax/128 + 1
	// grownBytes bounds the memory of a grown state.
	grownBytes = 128 << 20
)

// migration is what the runs have shown of Migrate for one version.
type migration struct {
	largest      *call
	fewest, most int // keys, events and deadlines that it has changed
}

// withFirstSteps joins the migration that begins a log with the deadlines of its block, as a replica's trial does.
func withFirstSteps(log []*call) *call {
	joined := *log[0]
	for i := 1; i < len(log) && log[i].function == "Expire" && log[i].seq == joined.seq; i++ {
		joined.after = log[i].after
	}
	return &joined
}

func (c *checker) noteMigration(call *call) {
	n := len(maps.Collect(changes(call.before, call.after, effectKeys)))
	g := c.migrations[call.version]
	if g == nil {
		g = &migration{call, n, n}
		c.migrations[call.version] = g
	}
	g.fewest = min(g.fewest, n)
	if n > g.most {
		g.largest, g.most = call, n
	}
}

// checkGrowth runs each migration whose writes depend on the state once more, on a state with many copies of the keys.
// It returns a report if one exceeds the limit. The copies may be invalid, so any other failure proves nothing.
func (c *checker) checkGrowth() (report string) {
	for _, version := range slices.Sorted(maps.Keys(c.migrations)) {
		g := c.migrations[version]
		if g.most == g.fewest || c.SmallState {
			continue
		}
		keys, err := c.migrateGrown(g)
		if err != nil && exceedsCallLimit(err.Error()) {
			function, advice := "Migrate", migrationGrows
			if errors.Unwrap(err) != nil { // it names a deadline
				function, advice = "Expire", stepGrows
			}
			what := fmt.Sprintf("%s fails for version %d on a large state: %v", function, version, err)
			seen := fmt.Sprintf("It changed between %d and %d entries in the runs, and failed after the test had added %d copies of keys.", g.fewest, g.most, keys)
			return what + "\n\nwhere to look\n" + c.locate(function) + storeprobe.Paragraph(indent, seen) +
				"\nwhat to do\n" + storeprobe.Paragraph(indent, advice)
		}
		c.gaps = append(c.gaps, fmt.Sprintf("Migrate for version %d on a real large state; it changed between %d and %d entries, and fails if that grows beyond state.WritesMax", version, g.fewest, g.most))
	}
	return ""
}

// exceedsCallLimit reports whether the text of an error says that a call has read or written too much.
func exceedsCallLimit(text string) bool {
	return strings.Contains(text, readsExceed) || strings.Contains(text, fmt.Sprintf("exceeds %d bytes", state.WritesMax))
}

// migrateGrown returns how many keys it has added, and the error of the migration.
func (c *checker) migrateGrown(g *migration) (added int, err error) {
	r := c.readers[0].rewound(g.largest)
	originals := maps.Collect(changes(g.largest.before, g.largest.after, userKeys))
	maps.DeleteFunc(originals, func(_ string, values [2][]byte) bool { return values[0] == nil })
	if len(originals) == 0 { // the migration builds an index of unknown keys
		originals = maps.Collect(changes(g.largest.before, c.empty, userKeys))
	}
	round := 1
	for key, values := range originals {
		round += len(key) + len(values[0]) + 128
	}
	perRound := max(min(g.most-g.fewest, len(originals)), 1)
	for _, key := range slices.Sorted(maps.Keys(originals)) {
		for n := range min(writesToExceed/perRound+1, grownBytes/round) {
			_, err := r.Database().Put(copyOfKey(key, n), originals[key][0])
			must(err)
			r.Database().Keep()
			added++
		}
	}
	rules := c.rules
	rules.NewestVersion = g.largest.version
	grown := r.image()
	r.start(rules)
	r.Database().Load(grown, r.seq)
	_, err = r.TryVersions(r.initialData, r.level)
	if err != nil { // the two outer errors only name the version
		err = errors.Unwrap(errors.Unwrap(err))
	}
	return added, err
}

// copyOfKey returns another key that is likely to have the same format. One that ends in a hash or a public key keeps
// its length.
func copyOfKey(key string, n int) string {
	suffix := strconv.Itoa(100_000 + n)
	if len(key)-strings.LastIndexAny(key, "/\x00") > 32 {
		key = key[:len(key)-len(suffix)]
	}
	return key + suffix
}
