package lint

import (
	"flag"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/bug"
)

// The rule: for each failure mode of distributed systems, docs/internals/failure-modes.md says how the library handles
// it, which test shows that, and what makes the test fail. The page is generated from the table below.

const notesPath = "docs/internals/failure-modes.md"

var writeNotes = flag.Bool("notes", false, "regenerate docs/internals/failure-modes.md")

// note describes one failure mode.
type note struct {
	title   string
	wrong   string // the problem
	does    string // how the library handles it
	proofs  []proof
	planned string // what is not implemented
}

// proof is a test and its negative control.
type proof struct {
	dir     string // the test's package
	test    string // such as TestTraces/pause
	without string // what makes the test fail: seeded bugs such as M01+M02, or a test flag such as -clocks
}

var notes = []note{{
	title: "Nondeterministic applications",
	wrong: "Replicas diverge if the application depends on a clock, random numbers or map order.",
	does:  "The protocol is deterministic. `adversary.Check` compares replicas of your application and reports the operation at which they diverge.",
	proofs: []proof{
		{dir: "adversary/sim", test: "TestSameTraceOnAnyMachine", without: "M59"},
		{dir: "adversary/solo", test: "TestFaultsAreNamed", without: "M157"},
	},
}, {
	title: "Silent corruption",
	wrong: "A replica with corrupt memory or storage can return wrong results.",
	does:  "Each replica compares its state with the checkpoint that a quorum signed, and verifies its log's checksums. After a mismatch or a failed sync, it stops and reports why.",
	proofs: []proof{
		{dir: "pbft", test: "TestDiverged", without: "M41"},
		{dir: "pbft", test: "TestDiskFails", without: "M34"},
		{dir: "storage/wal", test: "TestDamageBeforeTornTail", without: "M35"},
	},
}, {
	title:  "Partial failure",
	wrong:  "Any subset of the machines can fail while the others keep running.",
	does:   "A cluster of 3f+1 replicas tolerates f faulty ones. If more are unreachable, it stops deciding: `Status().Margin` is negative, and a `Submit` whose context ends reports `ErrNoQuorum`.",
	proofs: []proof{{dir: "pbft", test: "TestMargin", without: "M01+M02"}},
}, {
	title:  "Recovery without downtime",
	wrong:  "A service cannot restart every machine from a checkpoint whenever one fails.",
	does:   "Only the failed replica restarts, from its latest snapshot and the log that follows it. If too many disks are lost, a [backup](backup.md) founds a new cluster.",
	proofs: []proof{{dir: "pbft", test: "TestRestartFromSnapshot", without: "M46"}},
}, {
	title: "Slow replicas",
	wrong: "If each step waited for all replicas, the slowest would limit throughput.",
	does: "Each step needs only a quorum, and a lagging replica catches up from its peers. In simulation, four replicas keep over 90% of their throughput when a backup is slow. " +
		"A slow member can limit the throughput during its own [term](operations.md#rotate-the-primary) as the primary.",
	proofs: []proof{
		{dir: "benchmarks/virtual", test: "TestSlowReplicas", without: "-beyond"},
		{dir: "pbft/core", test: "TestTraces/story-10-mute-after-catching-up", without: "M83"},
	},
}, {
	title:  "Requests without a response",
	wrong:  "A client cannot tell whether its request or the response was lost, so a retry could execute twice.",
	does:   "Requests are numbered, and each number executes at most once. A caller that stops waiting gets an `*UnknownOutcomeError`, and `Resolve` reports the outcome later.",
	proofs: []proof{{dir: "examples/unknown", test: "TestSixCases", without: "-naive"}},
}, {
	title:  "Choosing timeouts",
	wrong:  "Short timeouts cause needless view changes, and long ones delay failover. A Byzantine primary can try to inflate adaptive timeouts.",
	does:   "Timeouts follow the round-trip time to a quorum, not the primary's latency, within fixed bounds. `Status().Timeout` is the current value.",
	proofs: []proof{{dir: "adversary/sim", test: "TestTimeoutsFitTheNetwork", without: "M61"}},
}, {
	title: "Untested failure handling",
	wrong: "Code that handles network faults rarely runs before an outage.",
	does:  "Scenario files drop, delay or duplicate chosen messages in a simulated cluster. `twothirds bench --fault` applies the same fault schedule to real processes or simulated machines.",
	proofs: []proof{
		{dir: "benchmarks/cluster", test: "TestOneVerdict", without: "M26"},
		{dir: "pbft/core", test: "TestTraces/lost-once", without: "M70"},
	},
	planned: "fault injection between real hosts",
}, {
	title: "A primary that responds but does no work",
	wrong: "A server can pass health checks without serving requests.",
	does: "Heartbeats do not count as progress. If a request waits and nothing is decided for a timeout, the backups replace the primary. " +
		"One that does only a little work leads until its term ends. Load balancers can ask [`/readyz`](status.md), which fails on a stalled replica.",
	proofs: []proof{{dir: "pbft/core", test: "TestTraces/silent-primary", without: "M26"}},
}, {
	title:  "TCP acknowledgements",
	wrong:  "The kernel keeps acknowledging data while the receiving process is paused.",
	does:   "Only responses from the remote program count: f+1 matching replies for a request, and pings for a link.",
	proofs: []proof{{dir: "transport/tcp", test: "TestStoppedProcess", without: "M154"}},
}, {
	title:  "Silent connection loss",
	wrong:  "After a cable is cut, writes succeed for a while and reads block indefinitely.",
	does:   "Every read and write has a deadline. A silent link is reported as down, with the reason.",
	proofs: []proof{{dir: "transport/tcp", test: "TestSilence", without: "M154"}},
}, {
	title:  "Head-of-line blocking",
	wrong:  "After a stall, the vote that matters waits behind obsolete ones.",
	does:   "Votes are cumulative, so a newer vote replaces an older one in the send queue. Queues are bounded, and a slow peer does not block the others.",
	proofs: []proof{{dir: "pbft", test: "TestPeerThatReadsNothing", without: "M155"}},
}, {
	title:  "Unbounded delays",
	wrong:  "A protocol that assumes a maximum message delay is unsafe when that delay is exceeded.",
	does:   "Safety does not depend on timing. Liveness requires partial synchrony: delays must eventually be bounded, and timeouts grow up to their cap.",
	proofs: []proof{{dir: "pbft/core", test: "TestTraces/view-change-twice", without: "M28"}},
}, {
	title:  "Timers on the wall clock",
	wrong:  "If the wall clock is set, timers based on it fire too early or too late.",
	does:   "All timers use the monotonic clock.",
	proofs: []proof{{dir: "clock", test: "TestSystemReadsMonotonicTime", without: "M58"}},
}, {
	title:  "Timestamps that go backwards",
	wrong:  "When NTP steps a clock, a later event can get an earlier timestamp.",
	does:   "Package `agreed` gives applications a time that never decreases. Up to f wrong clocks cannot move it outside the range of the correct ones.",
	proofs: []proof{{dir: "agreed", test: "TestWorlds", without: "M131"}},
}, {
	title: "Unreported clock error",
	wrong: "Clocks drift, and some time services report an error of zero.",
	does:  "A `clock.Interval` uses the larger of the kernel's error estimate and the operator's. Members whose intervals do not overlap the others' are reported.",
	proofs: []proof{
		{dir: "clock", test: "TestSystemWallBound", without: "M150"},
		{dir: "agreed", test: "TestDrift", without: "M153"},
	},
}, {
	title:  "Required clock accuracy",
	wrong:  "An application that needs accurate time must learn when a clock degrades.",
	does:   "If a member's uncertainty exceeds `agreed.Config.Limit`, it logs `ErrUncertain` and returns it from `Trouble`. Ordering never waits for a clock.",
	proofs: []proof{{dir: "agreed", test: "TestTrouble", without: "M153"}},
}, {
	title:  "Last write wins",
	wrong:  "If timestamps order writes, a node with a slow clock loses acknowledged writes.",
	does:   "The position in the log orders writes. `go run ./examples/lww` compares both approaches.",
	proofs: []proof{{dir: "examples/lww", test: "TestStory", without: "-clocks"}},
}, {
	title:  "Ordering events",
	wrong:  "Timestamps from different machines do not show which event came first.",
	does:   "Log positions are a logical clock: an operation that completed before another was submitted has the lower position.",
	proofs: []proof{{dir: "examples/lww", test: "TestPlacesFollowTime", without: "-clocks"}},
}, {
	title:  "Ordering across clusters",
	wrong:  "Separate clusters share no log, and their clocks differ.",
	does:   "`clock.CommitWait` waits until a timestamp has passed on every correct clock, so timestamp order respects real time. See `examples/truetime`.",
	proofs: []proof{{dir: "clock", test: "TestCommitWait", without: "M152"}},
}, {
	title:  "Process pauses",
	wrong:  "After garbage collection or a virtual machine migration, a process may conclude that its peers have failed.",
	does:   "A replica whose timer fires late first handles the messages that arrived during the pause.",
	proofs: []proof{{dir: "pbft/core", test: "TestTraces/pause", without: "M86"}},
}, {
	title: "A deposed primary",
	wrong: "A primary that was partitioned away may keep proposing after it was replaced.",
	does:  "Replicas in a later view drop its proposals, and it steps down when it sees proof of that view. Faulty replicas alone cannot depose a correct primary.",
	proofs: []proof{
		{dir: "pbft/core", test: "TestPrimaryThatWasCutOff", without: "M25"},
		{dir: "pbft/core", test: "TestLiarsReplaceNoPrimary", without: "M24"},
	},
}, {
	title:  "Expired locks",
	wrong:  "A lock holder that was paused may write after its lease has expired.",
	does:   "Each grant has an increasing fencing token, with a proof that no single replica can forge. A `fence.Guard` at the resource rejects former holders. See `examples/lockservice`.",
	proofs: []proof{{dir: "fence", test: "TestWorlds", without: "M156"}},
}, {
	title:   "Byzantine faults",
	wrong:   "A compromised replica can equivocate, sending conflicting messages to different peers.",
	does:    "Any two quorums share a correct replica, which votes only once. This requires correct replicas to hold more than two thirds of the voting power.",
	proofs:  []proof{{dir: "pbft/quorum", test: "TestAnyTwoQuorumsShareACorrectMember", without: "M03"}},
	planned: "identifying the faulty replicas after more than f have failed",
}}

// command returns the command that runs the test.
func (p *proof) command() string {
	return fmt.Sprintf("go test ./%s -run '^%s$'", p.dir, strings.ReplaceAll(p.test, "/", "$/^"))
}

const notesIntro = `# Failure modes and how they are handled

Each section describes a way in which distributed systems fail, how this library handles it, and the tests that show it.

Each test has a negative control, in parentheses, that makes it fail. If it is a flag, append it to the command.
If it is a [seeded bug](score.md) such as M41, run the test on an engine with that bug:

` + "```sh" + `
TWOTHIRDS_BUG=M41 go run ./internal/bug/overlay test ./pbft -run '^TestDiverged$' -count=1
` + "```" + `

This page is generated by ` + "`go test ./internal/dev/lint -run Notes -notes`.\n"

func notesPage() string {
	var b strings.Builder
	b.WriteString(notesIntro)
	for i := range notes {
		n := &notes[i]
		text := n.wrong + " " + n.does
		if n.planned != "" {
			text += " Not implemented: " + n.planned + "."
		}
		fmt.Fprintf(&b, "\n## %d. %s\n\n%s\n\n", i+1, n.title, filled(text))
		for k := range n.proofs {
			fmt.Fprintf(&b, "- `%s` (`%s`)\n", n.proofs[k].command(), n.proofs[k].without)
		}
	}
	return b.String()
}

// filled breaks text into lines of 120 columns.
func filled(text string) string {
	var b strings.Builder
	column := 0
	for _, word := range strings.Fields(text) {
		switch {
		case column == 0:
		case column+1+len(word) > 120:
			b.WriteByte('\n')
			column = 0
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += len(word)
	}
	return b.String()
}

// checkProof returns the tests, flags and seeded bugs that p refers to but that do not exist.
func checkProof(p *proof, all []*file) (missing []string) {
	test, part, parted := strings.Cut(p.test, "/")
	has := func(text string) bool {
		return slices.ContainsFunc(all, func(f *file) bool { return f.dir() == p.dir && f.ast != nil && strings.Contains(string(f.src), text) })
	}
	if !has("\nfunc " + test + "(t *testing.T)") {
		missing = append(missing, p.dir+"."+test)
	}
	if parted && !has(`"`+part+`"`) && !slices.ContainsFunc(all, func(f *file) bool {
		return inside(f.dir(), p.dir) && strings.TrimSuffix(path.Base(f.path), ".txt") == part
	}) {
		missing = append(missing, p.dir+"."+p.test)
	}
	if name, ok := strings.CutPrefix(p.without, "-"); ok {
		if !has(`flag.Bool("` + name + `"`) {
			missing = append(missing, p.without)
		}
		return missing
	}
	for _, id := range strings.Split(p.without, "+") {
		if !slices.ContainsFunc(bug.All(), func(b bug.Bug) bool { return b.ID == id && b.Waits == "" }) {
			missing = append(missing, id)
		}
	}
	return missing
}

func TestNotes(t *testing.T) {
	all := tree(t)
	for i := range notes {
		require.NotEmpty(t, notes[i].proofs, notes[i].title)
		for k := range notes[i].proofs {
			require.Empty(t, checkProof(&notes[i].proofs[k], all), "%d. %s", i+1, notes[i].title)
		}
	}
	at := "../../../" + notesPath
	if *writeNotes {
		require.NoError(t, os.WriteFile(at, []byte(notesPage()), 0o644))
	}
	have, err := os.ReadFile(at)
	require.NoError(t, err)
	require.Equal(t, notesPage(), string(have), "run go test ./internal/dev/lint -run Notes -notes")
}

func TestNotesNotice(t *testing.T) {
	all := []*file{
		plant(t, "pbft/a_test.go", "package pbft\n\nvar _ = flag.Bool(\"naive\")\n\nfunc TestA(t *testing.T) { t.Run(\"B\", b) }\n"),
		plant(t, "pbft/testdata/c.txt", ""),
	}
	for _, c := range []struct {
		test, without string
		missing       int
	}{
		{"TestA", "M01+M02", 0},
		{"TestA/B", "-naive", 0},
		{"TestA/c", "M01", 0},
		{"TestB", "M01", 1},
		{"TestA/C", "M01", 1},
		{"TestA", "M01+M00", 1},
		{"TestA", "-other", 1},
	} {
		require.Len(t, checkProof(&proof{dir: "pbft", test: c.test, without: c.without}, all), c.missing, "%v", c)
	}
}
