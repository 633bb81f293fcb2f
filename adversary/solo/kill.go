package solo

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A child does nothing but execute blocks, and is killed at a random moment. The kill therefore lands between two
// writes with a probability that is their share of the child's time, whatever the speed of the disk. An application may
// write only once in many blocks, so a child runs for at least as many blocks as a kill has lost so far.
//
// Kills come in rounds, each with a new directory and new blocks, because many workloads stop changing the state once
// it is large. The last kill of a round follows a long run, which fills the buffers of a database that does not sync.
const (
	killRounds   = 8
	executeKills = 8 // in each round
	restoreKills = 5
	longRun      = 200 // blocks before the kill is timed
	spareBlocks  = 40  // that a child may execute if the kill is late
	lagBlocks    = 32  // that a replica has missed when it restores a peer's snapshot
	reserve      = 100 // blocks that no child gets, because the parent also advances between the kills
)

// KillBlocks is how many blocks a round of [Tester.Kill] needs.
const KillBlocks = 1000

// afterKill labels the replica that was killed.
const afterKill = "after the kill"

// killer is one call of Kill.
type killer struct {
	*play
	run     func(dir string) ([]byte, error)
	rand    *rand.Rand
	queries []Op
	span    time.Duration // about how long Restore takes in a child
	lost    int           // the most blocks that a kill has lost
	story   []string      // what has happened since the state was last right
	last    message.Seq   // the last block that any process has begun to execute
}

// Kill tests a Durable application in a directory against crashes, and returns the first fault, or nil. Child processes
// execute blocks and restore snapshots, and are killed meanwhile. After each kill the application is opened again and
// compared with an instance that has executed the same blocks without interruption.
//
// draw returns at least KillBlocks blocks for a round. run starts a process that calls [Tester.Serve] with dir, waits
// for it, and returns its output. If short is set, there is a quarter of the kills.
func (x *Tester) Kill(draw func(round uint64) [][]Op, run func(dir string) ([]byte, error), short bool) *Fault {
	s := x.newSearch(0)
	if !x.InDir || !is[pbft.Durable](s.sample) {
		return nil
	}
	k := &killer{run: run, rand: rand.New(rand.NewPCG(rand.Uint64(), 0))}
	rounds := uint64(killRounds)
	if short {
		rounds /= 4
	}
	for round := range rounds {
		blocks := s.withReadings(draw(round))
		script := newScript(withEmptyBlocks(withoutQueries(blocks)), 0)
		k.queries = slices.DeleteFunc(slices.Concat(blocks...), func(op Op) bool { return !op.Query })
		k.play, k.last = &play{Tester: x, trial: &trial{cause: Killed}, history: split(script)}, 0
		k.conduct(func() { k.round(round) }, 0)
		if k.found == nil {
			continue
		}
		if d := s.withoutKill(script[:len(slices.Concat(k.history[:max(k.last, k.one.reached())]...))]); d != nil {
			return s.report(s.diagnose(d))
		}
		k = cmp.Or(k.spared(), k)
		k.found.trial, k.found.story = k.trial, k.story
		return s.report(k.found)
	}
	return nil
}

// withoutKill runs the blocks of a round that has failed. They are new and many, so they may have revealed a bug that
// needs no kill.
func (s *search) withoutKill(script []step) *difference {
	s.until = time.Now().Add(confirming)
	for i := range trials {
		if x := &trials[i]; x.cause == Chance || x.cause == Recorded || x.cause == Reopened {
			if d := s.try(x, withLastTreatment(script), min(x.tries, 3)); d != nil {
				return d
			}
		}
	}
	return s.bySecond(script)
}

// The control of a kill. Only one process in eight words the errors of encoding/json/v2 in the rarer way.
const (
	sparedChildren = 24
	sparedTime     = 2 * time.Second
)

// spared has children that are not killed execute the first blocks of a round in which the states have differed. It
// returns the first run that fails, or nil.
func (k *killer) spared() *killer {
	until := time.Now().Add(sparedTime)
	for i := 0; i < sparedChildren && len(k.found.values) > 0 && time.Now().Before(until); i++ {
		control := &killer{run: k.run, rand: k.rand, queries: k.queries}
		control.play = &play{Tester: k.Tester, trial: k.trial, history: k.history}
		control.conduct(func() { control.interruptExecute(job{Safe: int(k.last), Spared: true}) }, 0)
		if control.found != nil {
			return control
		}
	}
	return nil
}

// reached returns the last block of a replica, which may not exist.
func (a *actor) reached() message.Seq {
	if a == nil {
		return 0
	}
	return a.seq
}

func (k *killer) round(round uint64) {
	if round == 0 {
		k.interruptExecute(job{Safe: 8, Spared: true})
	}
	for i := range executeKills - 1 {
		k.interruptExecute(job{Safe: 1 + k.lost + k.rand.IntN(3), Fraction: k.rand.Float64(), Every: []int{0, 0, 0, 1, 0, 0, 2}[i]})
	}
	if is[pbft.Snapshotter](k.two.app) {
		k.catchUp()
		for i := range restoreKills {
			k.interruptRestore(i, round)
		}
	}
	k.interruptExecute(job{Safe: longRun, Fraction: k.rand.Float64()})
}

// interruptExecute has a child execute the next blocks until it is killed.
func (k *killer) interruptExecute(j job) {
	room := max((len(k.history)-int(k.two.seq)-reserve)/3, 2) // leaves blocks for the later children
	j.Safe = min(j.Safe, room/2)
	for _, ops := range k.history[:int(k.two.seq)+min(2*j.Safe+spareBlocks, room)] {
		var sent []sentOp
		for _, s := range ops {
			sent = append(sent, sentOp{s.op.Client, s.op.Data, s.op.Member, s.op.empty})
		}
		j.Blocks = append(j.Blocks, sent)
	}
	got := k.send(j)
	k.story = []string{fmt.Sprintf("a child process opens the application and executes the blocks up to block %d, which has:", got.Seq)}
	for _, s := range k.history[got.Seq-1] {
		k.story = append(k.story, "    "+describeOp(k.one.app, &s.op))
	}
	o := occasion{sameInChild, "after a child process has executed blocks and closed the application", "other process"}
	if !j.Spared {
		at := "between two calls"
		if got.Doing != "" {
			at = "in " + got.Doing
		}
		o = occasion{executesAtomically, fmt.Sprintf("after a kill %s at block %d", at, got.Seq), afterKill}
		k.story = append(k.story, "the process is killed "+at)
	}
	k.two.seq, k.last = max(k.two.seq, got.Seq), max(k.last, got.Seq)
	k.two.storage = storage{max(k.two.applied, got.Applied), max(k.two.forgotten, got.Forgotten)}
	k.openAgain(k.two.dir)
	k.check(o)
	k.lost = max(k.lost, int(got.Seq)-int(k.two.seq))
	k.follow(o)
	k.follow(o)
}

// catchUp restores a much later snapshot over the state that the kills have left, as a state transfer does.
func (k *killer) catchUp() {
	seq := k.two.seq + lagBlocks
	k.story = []string{fmt.Sprintf("the application is reopened at block %d, and restores a peer's snapshot of block %d", k.two.seq, seq)}
	k.moveReference(seq)
	k.openAgain(k.two.dir)
	k.replace(k.imageOf(k.one), seq)
	k.follow(afterReplacing)
}

// interruptRestore has a child restore a later snapshot, and then restores it again, as a replica does after a crash.
// The first child of a round is killed when Restore has returned or by the reader, and the others after a delay.
func (k *killer) interruptRestore(i int, round uint64) {
	seq := k.two.seq + 3
	k.moveReference(seq)
	want := k.imageOf(k.one)
	j := job{Snapshot: want.snapshot, Seq: seq, Offset: -1}
	switch {
	case i == 0 && (round%2 == 0 || k.span == 0):
	case i <= 1:
		j.Offset = len(j.Snapshot) - i*k.rand.IntN(len(j.Snapshot)+1)
	default:
		j.Delay = 1 + time.Duration(k.rand.Float64()*float64(k.span))
	}
	if k.tally.get(refusals) > 0 || i == int(round) {
		k.openAgain(k.newDir())
		k.two.skipTo(nil)
	}
	got, at := k.send(j), "in Restore"
	switch {
	case got.Took > 0:
		k.span, at = got.Took, "directly after Restore"
	case j.Delay > 0:
		k.span += k.span / 8 // otherwise one fast Restore would keep all later kills near the beginning
	case j.Offset >= 0 && !got.Refused:
		at = fmt.Sprintf("in Restore, which had read %d of %d bytes", j.Offset, len(j.Snapshot))
	}
	k.story = []string{
		fmt.Sprintf("a child process opens the application at block %d and restores the snapshot of block %d", k.two.seq, seq),
		"the process is killed " + at,
	}
	o := occasion{restoresAtomically, "after a kill " + at, afterKill}
	k.openAgain(k.two.dir)
	switch applied := k.two.askApplied(); {
	case applied == seq || got.Took > 0:
		k.two.seq, k.two.storage = seq, storage{seq, seq}
	case applied == 0:
		k.two.storage = storage{}
	}
	k.check(o)
	k.story = append(k.story, fmt.Sprintf("it restores the snapshot of block %d", seq))
	k.replace(want, seq)
	k.follow(o)
}

// check compares the application that a child has left with the reference.
func (k *killer) check(o occasion) {
	k.story = append(k.story, fmt.Sprintf("the application is opened again, and Applied returns %d", k.two.askApplied()))
	k.resume(o)
	for i := 0; i < min(len(k.queries), 8) && !is[pbft.UnorderedQuerier](k.two.app); i++ {
		query := &k.queries[k.rand.IntN(len(k.queries))]
		k.at = k.one
		want := k.one.query(query, false)
		k.at = k.two
		if got := k.two.query(query, false); !bytes.Equal(got, want) {
			sides := [2]string{describeAnswer(want), describeAnswer(got)}
			o.fail([]value{{"answer", sides}}, "the answer to the query %s is not that of block %d", pbft.DescribeOp(nil, query.Data), k.two.seq)
		}
	}
}

// outputShown is how many lines of a failed child's output a report has.
const outputShown = 40

// send closes the second replica, has a child do a job in its directory, and returns how far the child got.
func (k *killer) send(j job) (got progress) {
	k.at, j.Dir = k.two, k.two.dir
	k.two.call("Close")
	k.two.close()
	dir := k.newDir()
	defer os.RemoveAll(dir) // it also has the child's temporary files
	b, err := json.Marshal(j)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, jobFile), b, 0o600)
	}
	if err == nil {
		b, err = k.run(dir)
	}
	if err != nil {
		panic(misuse{what: "start a child process: " + err.Error(), rule: "Check kills copies of the test binary, so it must be able to start them.", methods: []string{}})
	}
	if state, err := os.ReadFile(filepath.Join(dir, progressFile)); err == nil && json.Unmarshal(state, &got) == nil && got.Doomed {
		if !j.Spared {
			k.tally.add(killsIn + got.Doing)
		}
		return got
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	k.story, k.last = append([]string{"a child process wrote:"}, lines[:min(len(lines), outputShown)]...), max(k.last, got.Seq)
	if got == (progress{}) {
		panic(misuse{
			what: "a child process did not reach this call of Check", methods: []string{},
			rule: "Check starts the test binary again to kill it. There, TestMain and the test run up to this call, and earlier calls of Check return at once. They must not need anything that only one process can have, such as a fixed port. Give each call of Check its own subtest.",
		})
	}
	panic(misuse{what: cmp.Or(got.Doing, "the application") + " fails or does not return in a child process", rule: duties[sameInChild].Advice, methods: []string{}})
}
