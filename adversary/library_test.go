package adversary_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// library lends books. Its operations are "lend BOOK READER", "return BOOK" and "list". Several of its fields differ
// after Restore without harm, and a report must not accuse them.
type library struct {
	Loans   map[string]string   // the reader of each book
	Waiting map[string][]string // readers, by book
	Ticket  int

	held    map[string]int // the number of books of each reader, derived from Loans
	fines   int            // used only by the bug "invariant"
	calls   int            // a statistic, which is not restored
	scratch []string       // a buffer, which is not restored
	bug     string
}

func newLibrary(bug string) *library {
	return &library{Loans: map[string]string{}, Waiting: map[string][]string{}, held: map[string]int{}, bug: bug}
}

func (l *library) Execute(b *pbft.Block) (results [][]byte) {
	for _, op := range b.Ops {
		l.calls++
		l.scratch = strings.Fields(string(op.Data))
		if !utf8.Valid(op.Data) {
			l.scratch = nil
		}
		results = append(results, []byte(l.apply(l.scratch)))
	}
	return results
}

func (l *library) apply(f []string) string {
	switch {
	case len(f) == 3 && f[0] == "lend" && l.held[f[2]] >= 2:
		return "too many books"
	case len(f) == 3 && f[0] == "lend" && l.Loans[f[1]] != "":
		l.Waiting[f[1]] = append(l.Waiting[f[1]], f[2]) // panics with the bug "nil"
		return "waiting"
	case len(f) == 3 && f[0] == "lend":
		l.Loans[f[1]] = f[2]
		l.held[f[2]]++
		l.Ticket++
		l.fines++
		return fmt.Sprint("ticket ", l.Ticket)
	case len(f) == 2 && f[0] == "return" && l.Loans[f[1]] != "":
		l.held[l.Loans[f[1]]]--
		if l.held[l.Loans[f[1]]] == 0 {
			delete(l.held, l.Loans[f[1]])
		}
		delete(l.Loans, f[1])
		return "returned"
	case len(f) == 1 && f[0] == "list" && l.bug == "order":
		return strings.Join(slices.Collect(maps.Keys(l.Loans)), " ")
	}
	return "ignored"
}

func (l *library) Digest() pbft.Digest {
	if l.bug == "digest" {
		return sha256.Sum256(fmt.Append(nil, l.Loans, l.Ticket))
	}
	return sha256.Sum256(fmt.Append(nil, l.Loans, l.Waiting, l.Ticket))
}

func (l *library) Snapshot(w io.Writer) error {
	saved := *l
	if len(saved.Waiting) == 0 && l.bug == "nil" {
		saved.Waiting = nil
	}
	if l.bug == "two fields" {
		saved.Ticket, saved.Loans = 0, map[string]string{}
	}
	return json.NewEncoder(w).Encode(saved)
}

func (l *library) Restore(r io.Reader) error {
	err := json.NewDecoder(r).Decode(l)
	for _, reader := range l.Loans {
		l.held[reader]++
		if l.bug == "index" {
			l.held[reader] = 1
		}
	}
	return err
}

// finesMatch holds until a library is restored, because snapshots omit the fines. Neither results nor digests show
// that.
type finesMatch struct{}

func (finesMatch) Name() string                 { return "fines" }
func (finesMatch) AtEnd(*adversary.World) error { return nil }

func (finesMatch) OnEvent(w *adversary.World, e adversary.Event) error {
	if e.Kind != adversary.Executed || !w.Correct(e.Replica) {
		return nil
	}
	app, _ := w.App(e.Replica)
	if l := app.(*library); l.bug == "invariant" && l.fines != l.Ticket {
		return fmt.Errorf("%d fines for %d tickets", l.fines, l.Ticket)
	}
	return nil
}

func checkLibrary(t *testing.T, bug string, runs int) {
	work := func(src adversary.Source) []byte {
		book := src.Draw("book", 5)
		switch src.Draw("verb", 4) {
		case 0:
			return []byte("list")
		case 1:
			return fmt.Append(nil, "return ", book)
		}
		return fmt.Appendf(nil, "lend %d %s", book, []string{"ann", "bob"}[src.Draw("reader", 2)])
	}
	adversary.Check(t, adversary.ForApp(func() *library { return newLibrary(bug) }), adversary.Workload(work), adversary.Worlds(runs),
		adversary.Holds(func() []adversary.Invariant { return []adversary.Invariant{finesMatch{}} }))
}

func TestCorrectLibrary(t *testing.T) { checkLibrary(t, "", 3) }

func TestInnerLibrary(t *testing.T) {
	inner(t)
	checkLibrary(t, os.Getenv("LIBRARY_BUG"), 50)
}

// A report names the method at fault first, lists confirmed steps, and accuses only fields that cause the failure.
func TestReportsLeadToTheBug(t *testing.T) {
	longtest.Slow(t)
	const restart = `restart one replica: Snapshot, then Restore into a new instance`
	for bug, x := range map[string]struct {
		report string // without line breaks
		fields []string
	}{
		"index": {
			`Restore does not reproduce the state: .* where to look Restore \S+:\d+ .* 1\. "lend [^.]* 2\. "lend [^.]* ` + restart +
				` 3\. .* what differs directly after Restore library.held\["\w+"\] kept running: 2 restarted: 1 what to do`,
			[]string{"held"},
		},
		"nil": {
			`after a restart, Execute panics on .* where to look Restore \S+:\d+ panic \S+:\d+ l.Waiting.* // panics with .* ` + restart +
				` .* directly after Restore library.Waiting kept running: not nil restarted: nil what to do`,
			[]string{"Waiting"},
		},
		"two fields": {`library.Loans and library.Ticket are wrong after Restore.* 1\. "lend [^.]* ` + restart + ` what differs`, []string{"Loans", "Ticket"}},
		"digest":     {`Digest omits a part of the state: .* where to look Digest \S+:\d+ steps`, []string{"Waiting"}},
		"order":      {`Execute is not deterministic: .* where to look Execute \S+:\d+ The results have the same bytes in a different order`, nil},
		"invariant":  {`fines: 0 fines for \d tickets where to look Restore .* restart replica 0: Snapshot, then Restore into a new instance A single`, nil},
	} {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			out := runInner(t, t.TempDir(), "TestInnerLibrary", "LIBRARY_BUG="+bug)
			t.Log(out)
			require.Regexp(t, x.report, strings.Join(strings.Fields(out), " "))
			require.Contains(t, out, "steps to reproduce (confirmed by a replay)")
			named := map[string]bool{}
			for _, m := range regexp.MustCompile(`\blibrary\.(\w+)`).FindAllStringSubmatch(out, -1) {
				named[m[1]] = true
			}
			require.Equal(t, x.fields, slices.Sorted(maps.Keys(named)))
		})
	}
}
