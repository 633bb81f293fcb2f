package replicasim

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/audit"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sighting says that a result or an answer has shown so many entries to a caller.
type sighting struct {
	caller  any
	order   int
	entries int
	point   int // the fewest entries that the cluster can have had when the call took effect
}

// checkReads compares the answers with the final order of the operations. An answer fits the states from the write that
// it names up to the next write of its key. Each linearizable read is placed at the earliest of those that real time
// allows, which leaves the most freedom to later reads.
//
// A linearizable read must also reflect what stale and local reads have shown, because a correct replica had executed
// that (Theorem 5).
func (c *cluster) checkReads(s state) {
	calls := c.clients.history()
	c.clients.mu.Lock()
	reads := slices.Clone(c.clients.reads)
	c.clients.mu.Unlock()

	var seen []sighting
	begun := make([]int, len(s.entries)+1) // so many calls had returned before the state of so many entries could exist
	for i, e := range s.entries {
		begun[i+1] = begun[i]
		if e.ID == 0 {
			continue
		}
		call := calls[e.ID-1]
		begun[i+1] = max(begun[i], call.after)
		if call.err == nil && call.order > 0 {
			write := sighting{order: call.order, entries: i + 1, point: i + 1}
			if !call.crowd {
				write.caller = int(call.id % clientCount)
			}
			seen = append(seen, write)
		}
	}
	for i, x := range reads { // in the order in which they began
		if x.order == 0 {
			continue
		}
		least, check := x.required(seen)
		point := max(least, x.entries)
		switch {
		case point > len(s.entries) || x.entries > 0 && !s.entries[x.entries-1].writes(x.key):
			c.fail("answer", "read %d (%s) of key %d has seen %d entries, which fits no state", i+1, x.how, x.key, x.entries)
		case slices.ContainsFunc(s.entries[x.entries:point], func(e entry) bool { return e.writes(x.key) }):
			c.fail(check, "read %d (%s) of key %d has seen %d entries, but must reflect %d", i+1, x.how, x.key, x.entries, least)
		case begun[point] >= x.order:
			c.fail("real-time order", "read %d (%s) has seen an operation that was submitted after its answer", i+1, x.how)
		}
		if !x.linearizable {
			point = x.entries
		}
		seen = append(seen, sighting{x.caller, x.order, x.entries, point})
	}
}

// required returns how many entries a read must reflect, and the name of that guarantee (spec Q1, Q5).
func (x *read) required(seen []sighting) (entries int, check string) {
	entries, check = x.atLeast, "read-your-writes and monotonic reads"
	if x.linearizable {
		check = "linearizability"
	}
	for _, s := range seen {
		switch {
		case s.order > x.after:
		case x.linearizable:
			entries = max(entries, s.point)
		case s.caller == x.follows:
			entries = max(entries, s.entries)
		}
	}
	return entries, check
}

// auditQueries does what 'twothirds log dump' and 'log verify' do, on a copy of one log with ordered queries that no
// action has damaged. It uses the real file system, so it follows the run.
func (c *cluster) auditQueries(t *testing.T) {
	t.Helper()
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return !n.byzantine && !n.amnesic && !n.everDamaged })
	if i < 0 || c.failed() || c.reached[reachOrderedQuery] == 0 {
		return
	}
	n, dir := c.nodes[i], t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, filesDir), 0o700))
	for _, path := range slices.Concat(n.segments(), n.paths(filesDir)) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, path), n.disk.Content(path), 0o600))
	}
	open := func() *audit.Auditor {
		log := &setup.FoundLog{Dir: filepath.Join(dir, logDir), Genesis: &c.genesis, Self: new(message.ReplicaID(n.id)), Again: n.again}
		a, err := audit.Open(log, time.Now(), func(string, ...any) {})
		require.NoError(t, err)
		return a
	}
	queries := 0
	require.NoError(t, open().Records(t.Context(), 0, math.MaxUint64, func(r *audit.Record) error {
		for _, request := range r.Requests {
			queries += len(request.Queries)
			if slices.ContainsFunc(request.Operations, func(op audit.Operation) bool { return isQuery(op.Data) }) {
				c.fail("audit", "the dump of %v shows a query in block %d as an operation", n, r.Block)
			}
		}
		return nil
	}))
	if queries == 0 {
		return
	}
	c.reach(reachAuditedQuery)
	a := open()
	if err := a.Verify(t.Context()); err != nil || a.Worst >= audit.Faulty {
		c.fail("audit", "the log of %v does not verify: %v %q", n, err, a.Findings)
	}
}

// Client 1 has written entry 1 and client 0 entry 2, and client 1 writes entry 3 after all reads. Key 2 is written only
// by entry 2. Each case is a list of reads and the check that it must fail.
func TestChecksNoticeWrongAnswers(t *testing.T) {
	const sessions = "read-your-writes and monotonic reads"
	linearizable := func(key byte, after, entries int) read {
		return read{linearizable: true, caller: 1, key: key, after: after, order: after + 1, entries: entries}
	}
	stale := func(client int, key byte, after, entries int) read {
		return read{caller: client, follows: client, key: key, after: after, order: after + 1, entries: entries}
	}
	for i, tc := range []struct {
		check string
		reads []read
	}{
		{"", []read{linearizable(1, 1, 1), linearizable(2, 2, 0), linearizable(1, 3, 2), linearizable(1, 10, 2)}},
		{"", []read{stale(0, 1, 1, 0), stale(1, 1, 10, 1), stale(0, 1, 11, 2)}},
		{"linearizability", []read{linearizable(1, 10, 1)}},
		{"linearizability", []read{linearizable(2, 1, 2), linearizable(1, 2, 1)}},
		{"linearizability", []read{stale(0, 1, 1, 2), linearizable(2, 2, 0)}},
		{sessions, []read{stale(0, 2, 10, 0)}},
		{sessions, []read{stale(1, 2, 1, 2), stale(1, 1, 2, 1)}},
		{sessions, []read{{key: 1, atLeast: 2, order: 2, entries: 1}}},
		{"real-time order", []read{stale(0, 1, 10, 3)}},
		{"answer", []read{linearizable(2, 1, 1)}},
		{"answer", []read{linearizable(1, 1, 4)}},
	} {
		c := idleCluster(config{})
		c.clients.calls = []call{{id: 1, order: 1}, {id: 2, after: 1, order: 10}, {id: 3, after: 20, order: 21}}
		c.clients.reads = tc.reads
		c.checkReads(state{entries: []entry{{ID: 1}, {ID: 2}, {ID: 3}}})
		require.Equal(t, tc.check, c.check, "case %d: %s", i, c.detail)
	}
}
