package adversary

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/internal/base/describe"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Upgrade tests a rolling upgrade of an application that implements [pbft.Versioned]. begin returns a new instance of
// the current release, and next one of the release that replaces it. Both follow the rules of [ForApp].
//
// Upgrade first compares the two programs. In blocks of a version that both support, they must give the same results
// and digests and charge the same to the [pbft.Budget], also after one has restored a snapshot of the other. It then
// runs [Check] on clusters whose replicas restart with the new program at random times, one after the other or all at
// once. Some replicas also roll back. The [Workload] should include the operations that the new version adds.
//
// Upgrade opens many instances. For rules on package state, statetest.Upgrade is much faster. Both treat a panic
// that the current release survives as state.ErrPanic. If either release calls Tx.AdoptEdition, both also test clusters
// below feature level 4, because only those show that the call was dropped, added or moved.
func Upgrade(t *testing.T, begin, next func() pbft.Application, opts ...Option) {
	t.Helper()
	r := releases{survivingPanics(begin), next}
	c := newConfig(append(opts[:len(opts):len(opts)], r.option()))
	c.mustWatch(t, func() { c.bothLevels = c.adoptsEdition(r.old) || c.adoptsEdition(r.next) })
	if os.Getenv(seedVariable) == "" && !child.Running() {
		var err error
		c.mustWatch(t, func() { err = r.compare(c) })
		if err != nil {
			t.Fatal(err)
		}
	}
	c.mustWatch(t, func() {
		old := begin()
		defer closeApp(old)
		if !hasSnapshots(old) { // check looks only at the next release
			c.world.Without = append(c.world.Without, "keep")
		}
	})
	c.check(t)
}

func (c *config) adoptsEdition(begin func() pbft.Application) bool {
	app := begin()
	defer closeApp(app)
	return storeprobe.AdoptsEdition(app, c.initialData)
}

// comparedLevels returns the feature level of each round of the comparison, because rules may depend on it.
func (c *config) comparedLevels(app pbft.Application) []uint32 {
	older := []uint32{3, 2, 1, 0}
	switch c.foundings(app) {
	case sim.NewClusters:
		return slices.Repeat([]uint32{message.FoundingLevel}, soloRounds)
	case sim.OlderClusters:
		return older
	default:
		return append(older, message.FoundingLevel)
	}
}

// releases are the constructors of an application's current and next release.
type releases struct{ old, next func() pbft.Application }

// option makes the replicas change programs in every simulation run.
func (r releases) option() Option {
	each := func(begin func() pbft.Application) func(int) pbft.Application {
		return func(int) pbft.Application { return begin() }
	}
	return func(c *config) {
		c.app = func(message.Genesis, string) (pbft.Application, error) { return r.next(), nil }
		c.inDir, c.own = false, true
		c.with = append(c.with, sim.WithPrograms(each(r.old), each(r.next)))
		c.world.With = append(c.world.With, "swap")
	}
}

// step is a block with one operation, which both programs execute.
type step struct {
	version uint32
	level   uint32
	change  bool // before the block, the second replica switches programs through a snapshot
	pause   bool // in place of the operation, the members read their clocks at the next deadline
	waited  bool // the operation has been postponed for the time
	op      solo.Op
}

// compare returns an error if the programs behave differently in blocks of a version that both support.
func (r releases) compare(c *config) error {
	old := r.old()
	defer closeApp(old)
	next := r.next()
	defer closeApp(next)
	was, is := session.ProgramOf(old), session.ProgramOf(next)
	if is.Oldest > was.Newest || is.Newest < was.Newest {
		return fmt.Errorf("the old program supports %v and the new one %v; the new one must also support version %d, which the cluster uses while any member runs the old one",
			was, is, was.Newest)
	}
	snapshots := hasSnapshots(old) && hasSnapshots(next)
	for seed, level := range c.comparedLevels(old) {
		var steps []step
		blocks := c.draw(sim.Seed(uint64(seed)+1), soloBlocks)
		for i, ops := range blocks {
			version := uint32(uint64(i) * (uint64(was.Newest) + 1) / uint64(len(blocks)))
			for k, op := range ops {
				steps = append(steps, step{version: version, change: snapshots && k == 0 && seed > 0 && i%(4*seed) == 1, op: op})
			}
		}
		steps = withPauses(old, steps)
		for i := range steps {
			steps[i].level = level
		}
		differs := func(steps []step) bool {
			c.watcher.Progress()
			return r.play(steps, is.Oldest, c.initialData) != nil
		}
		if differs(steps) {
			if err := r.play(shrink.Reduce(steps, differs), is.Oldest, c.initialData); err != nil {
				return err
			}
			return errors.New("the two programs differed once, but not when the same steps were replayed; test each with Check to find the nondeterminism")
		}
	}
	return nil
}

// play executes the same steps on two replicas, one with the old program and one that switches programs. It returns an
// error that describes their first difference, or nil. oldest is the oldest version that the new program supports.
func (r releases) play(steps []step, oldest uint32, initialData string) error {
	programs := [2]func() pbft.Application{r.old, r.next}
	names := [2]string{"the old program", "the new program"}
	at := 1 - int(min(oldest, 1)) // which program the second replica runs; the new one only if it supports version 0
	one := r.old()
	defer closeApp(one)
	other := programs[at]()
	defer func() { closeApp(other) }()
	var log strings.Builder
	now := storeprobe.Start
	for i := 0; i < len(steps); i++ {
		s := steps[i]
		if s.change && (at == 1 || s.version >= oldest && (i == 0 || steps[i-1].version >= oldest)) {
			at = 1 - at
			previous := other
			other = programs[at]()
			if err := handOver(previous, other); err != nil {
				return fmt.Errorf("%s cannot restore a snapshot of the other one: %w\n\nsteps to reproduce\n%s", names[at], err, &log)
			}
			fmt.Fprintf(&log, "     %s restores a snapshot of the other one\n", names[at])
		}
		block := s.block(i, initialData) // each program gets a copy
		if s.pause {
			now = storeprobe.ToDeadline(storeprobe.Of(one), now)
			block.Ops = storeprobe.Readings(storeprobe.Of(one), s.op.Members, now)
		}
		a, chargedA, postponed := executeCharging(one, block)
		b, chargedB, _ := executeCharging(other, block)
		if postponed && !s.waited && storeprobe.Of(one) != nil {
			steps = slices.Concat(steps[:i+1], s.afterReadings(), steps[i+1:])
		}
		switch {
		case s.pause:
			fmt.Fprintf(&log, "%3d. version %d: the members read their clocks at %v", i+1, s.version, now)
		case len(a) != 1 || len(b) != 1:
			return fmt.Errorf("for one operation, Execute returns %d results in the old program and %d in %s; it must return exactly one", len(a), len(b), names[at])
		default:
			fmt.Fprintf(&log, "%3d. version %d: %s -> %s", i+1, s.version, describe.Step(other, s.op.Data), pbft.DescribeResult(one, s.op.Data, a[0]))
		}
		what, details := "a different digest", ""
		switch {
		case !s.pause && !bytes.Equal(a[0], b[0]):
			what = "a different result"
			fmt.Fprintf(&log, ", but with %s: %s", names[at], pbft.DescribeResult(other, s.op.Data, b[0]))
			details = panicAdvice(a[0])
		case one.Digest() != other.Digest():
		case chargedA != chargedB:
			what = "a different charge"
			details = "\n\n" + storeprobe.Contrast("     charge", [2]string{names[0], names[at]}, [2]string{chargedA, chargedB}) +
				"\n" + storeprobe.Paragraph("", storeprobe.ChargeAdvice) + panicAdvice(bytes.Join(a, nil))
		default:
			log.WriteByte('\n')
			continue
		}
		return fmt.Errorf("the new program gives %s than the old one in a block of version %d, which both support\n\nsteps to reproduce, at feature level %d\n%s%s",
			what, s.version, s.level, strings.TrimRight(log.String(), "\n"), cmp.Or(details, storeDifferences(one, other)))
	}
	return nil
}

// executeCharging executes a block of one operation, and also describes what the application has charged. On package
// state, that includes the writes of each deadline and migration.
func executeCharging(app pbft.Application, b *pbft.Block) (results [][]byte, charged string, postponed bool) {
	var written, returned int
	count := func(_, w, r int) (int, int) {
		written += max(w, 0)
		returned += max(r, 0)
		return w, r
	}
	var calls strings.Builder
	if store := storeprobe.Of(app); store != nil {
		store.OnCharge(func(c storeprobe.Charge) {
			if c.Spent > 0 { // a release may add a Migrate that does nothing in this version
				fmt.Fprintf(&calls, "; a call writes %v", c)
			}
		})
	}
	results, postponed = storeprobe.Lend(b, nil, func(lent *pbft.Block) [][]byte {
		exec.FilterCharges(lent, count)
		return app.Execute(lent)
	})
	return results, fmt.Sprintf("%d bytes written and %d returned%s", written, returned, &calls), postponed
}

// afterReadings returns the steps that follow one whose operation waits for the time.
func (s *step) afterReadings() []step {
	return []step{
		{version: s.version, level: s.level, op: s.op, pause: true},
		{version: s.version, level: s.level, op: s.op, waited: true},
	}
}

// handOver restores a snapshot of from into to, and closes from.
func handOver(from, to pbft.Application) error {
	defer closeApp(from)
	var b bytes.Buffer
	if err := from.(pbft.Snapshotter).Snapshot(&b); err != nil {
		return err
	}
	return to.(pbft.Snapshotter).Restore(&b)
}

// block returns the step as the block with index i.
func (s *step) block(i int, initialData string) *pbft.Block {
	client := s.op.Client + 1
	op := pbft.Op{
		Client: message.PublicKey{byte(client)}, Session: message.SessionID{Seq: message.Seq(client)}, Number: uint64(i + 1),
		Data: bytes.Clone(s.op.Data), Members: s.op.Members,
	}
	if s.op.Member != (message.PublicKey{}) {
		op.Client, op.Session.Pos = s.op.Member, 1
	}
	return &pbft.Block{Seq: message.Seq(i + 1), Version: s.version, Level: s.level, Ops: []pbft.Op{op}, InitialData: initialData}
}
