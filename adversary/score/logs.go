package score

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// logs runs the real log (storage/wal) on a disk that loses unsynced data, including file names. In a third of the
// runs, syncs sometimes fail, and in another third, a synced bit flips. Simulated clusters do not cover this, because
// their disks have no files.
func logs() Search {
	return func(i uint64) *sim.Result {
		r := &sim.Result{Events: 1}
		if oracle, what := newLogRun(sim.Seed(i + 1)).run(i % 3); oracle != "" {
			r.Failure = &sim.Failure{Oracle: oracle, What: what}
		}
		return r
	}
}

// smallLog shrinks run i: it removes random choices and reduces the others as long as the same rule is broken. It
// returns the remaining steps.
func smallLog(i uint64) []string {
	rec := sim.Record(sim.Seed(i + 1))
	broken, _ := newLogRun(rec).run(i % 3)
	tape, steps := rec.Tape(), []string(nil)
	try := func(tape []byte) bool {
		l := newLogRun(sim.Bytes(tape))
		if oracle, _ := l.run(i % 3); oracle != broken || steps != nil && len(l.steps) > len(steps) {
			return false
		}
		steps = l.steps
		return true
	}
	for had := -1; len(steps) != had; {
		had = len(steps)
		tape = shrink.Reduce(tape, try)
		for i, b := range tape {
			for _, less := range []byte{0, 1, 2, b / 2, b - 1} {
				tape[i] = less
				if less < b && try(tape) {
					break
				}
				tape[i] = b
			}
		}
	}
	return steps
}

const (
	logDir  = "log"
	logRuns = 6
)

// logRun is a log with its expected content: record i has index i.
type logRun struct {
	src     sim.Source
	disk    *disk.FS
	log     *wal.Log
	written int
	acked   int   // records 1 to acked are promised to be durable
	group   []int // by acknowledged record: the number of its sync
	syncs   int
	steps   []string // descriptions of all steps so far
}

func newLogRun(src sim.Source) *logRun {
	return &logRun{src: src, disk: disk.New(src.Draw), group: []int{0}}
}

func (l *logRun) step(format string, args ...any) {
	l.steps = append(l.steps, fmt.Sprintf(format, args...))
}

func (l *logRun) options() wal.Options { return wal.Options{SegmentBytes: 4 << 10, FS: l.disk} }

// record returns record i.
func record(i int) storage.Record {
	data := binary.BigEndian.AppendUint64(nil, uint64(i)*0x9e3779b97f4a7c15)
	return storage.Record{Index: uint64(i), Data: append(data, bytes.Repeat([]byte{byte(i)}, i*37%400)...)}
}

// run opens, uses and ends the log several times. It returns the rule that was broken, or "".
func (l *logRun) run(kind uint64) (oracle, what string) {
	log, err := wal.Create(logDir, l.options())
	if err != nil {
		return "R1", err.Error()
	}
	l.log = log
	if kind == 1 {
		l.disk.Odds.SyncError = 12
	}
	for life := range logRuns {
		l.live()
		rotten := kind == 2 && life == logRuns/2 && l.disk.Rot()
		l.end()
		if oracle, what = l.open(rotten); oracle != "" || rotten {
			break
		}
	}
	return oracle, what
}

// live writes and syncs at random, until a write fails or enough steps are done.
func (l *logRun) live() {
	for l.src.Draw("more", 16) > 0 {
		if l.src.Draw("step", 3) == 0 {
			l.step("sync")
			if l.log.Sync() == nil {
				l.promise()
			}
			continue
		}
		var recs []storage.Record
		for range 1 + l.src.Draw("records", 8) {
			l.written++
			recs = append(recs, record(l.written))
		}
		l.step("write %d to %d", l.written-len(recs)+1, l.written)
		if l.log.Write(recs) != nil {
			return // some of the records may have been written
		}
	}
}

// promise marks all written records as durable.
func (l *logRun) promise() {
	l.syncs++
	for len(l.group) <= l.written {
		l.group = append(l.group, l.syncs)
	}
	l.acked = l.written
}

// end ends the process or the machine, usually by a power failure.
func (l *logRun) end() {
	switch l.src.Draw("end", 4) {
	case 0:
		l.step("the process dies")
		l.disk.Kill()
	case 1:
		l.step("the machine reboots")
		l.disk.Reboot()
	default:
		l.step("the power fails")
		l.disk.Crash()
	}
}

// open opens the log again and checks its content. With failing syncs this may take several attempts.
func (l *logRun) open(rotten bool) (oracle, what string) {
	l.step("open")
	for range 50 {
		log, err := wal.Open(logDir, l.options())
		var damage *storage.CorruptError
		switch {
		case err == nil:
			l.log = log
			return l.compare(rotten)
		case rotten && errors.As(err, &damage):
			return "", "" // it must refuse (spec R2)
		case l.disk.Odds.SyncError == 0 || errors.As(err, &damage):
			return "R1", err.Error()
		}
		l.disk.Crash()
	}
	return "R1", "the log does not open"
}

// compare requires that the log holds a prefix of the written records that includes all acknowledged ones. If a bit was
// flipped, the log may end before the damaged record, unless a later intact record shows that it was synced (spec R2).
func (l *logRun) compare(rotten bool) (oracle, what string) {
	last := int(l.log.Last())
	for i := 1; i <= last; i++ {
		got, err := l.log.Entries(uint64(i))
		if err != nil || len(got) != 1 || !bytes.Equal(got[0], record(i).Data) {
			return "R1", fmt.Sprintf("record %d of %d is not what was written: %v", i, last, err)
		}
	}
	switch {
	case last >= l.acked:
	case !rotten:
		return "R1", fmt.Sprintf("only %d records remain of %d that were synced; faults %v", last, l.acked, l.disk.Faults())
	case l.group[l.acked] > l.group[last+1]:
		return "R2", fmt.Sprintf("the log ends after record %d of %d that were synced, although later records are intact; faults %v", last, l.acked, l.disk.Faults())
	}
	l.written = last
	l.promise() // Open makes its result durable
	return "", ""
}
