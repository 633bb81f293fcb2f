package solo

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/internal/child"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file is the child's side of Tester.Kill. The child kills itself, because its parent could not aim at a call that
// takes microseconds.

// The files through which parent and child communicate.
const (
	jobFile      = "job.json"
	progressFile = "progress.json"
)

// job says what a child does before it dies.
type job struct {
	Dir string // of the application

	// Unless there is a snapshot, the child executes those of the blocks that the application lacks.
	Blocks   [][]sentOp // from block 1 on
	Safe     int        // blocks that it executes before the kill is timed
	Fraction float64    // the kill then follows after this fraction of the time of as many blocks and one more
	Every    int        // it calls Applied and Forget after so many blocks; 0 means never
	Spared   bool       // it closes the application after the safe blocks, and is not killed

	// Otherwise it restores the snapshot. It is killed when that has returned, if not before.
	Snapshot []byte
	Seq      message.Seq   // the block of the snapshot; 0 if there is none
	Offset   int           // it is killed when Restore reads beyond so many bytes, unless this is negative
	Delay    time.Duration // it is killed so long after Restore has begun, unless this is 0
}

// sentOp is the part of an Op that a child needs.
type sentOp struct {
	Client int
	Data   []byte
	Member message.PublicKey
	Empty  bool
}

// progress is how far a child has got. The child writes it before and after each call.
type progress struct {
	Doing              string // the method that is running, or ""
	Seq                message.Seq
	Applied, Forgotten message.Seq
	Took               time.Duration // by Restore, once it has returned
	Refused            bool          // Restore has returned ErrDiscardState
	Doomed             bool          // the child may end now
}

// safeTime limits the time that a child spends on its safe blocks.
const safeTime = 100 * time.Millisecond

// victim is the replica in a child process.
type victim struct {
	*actor
	job
	state progress
	file  *os.File
}

// Serve does the work of a child process that [Tester.Kill] has started, and ends the process. dir is the directory of
// the job, and members become Op.Members.
func (x *Tester) Serve(dir string, members *message.Members) {
	v := &victim{}
	setZone(otherZones[0]) // TZ has no effect on a host without a database of zones
	guard(func() {
		b, err := os.ReadFile(filepath.Join(dir, jobFile))
		if err == nil {
			err = json.Unmarshal(b, &v.job)
		}
		if err == nil {
			v.file, err = os.Create(filepath.Join(dir, progressFile))
		}
		if err != nil {
			panic(err)
		}
		v.during(reopening, func() { v.actor = x.newActor(x.open(v.Dir)) })
		if v.Seq > 0 {
			v.restoreSnapshot()
		} else {
			v.executeBlocks(members)
		}
	}, func(why any) {
		if m, ok := why.(misuse); ok {
			why = m.what
		}
		fmt.Fprintf(os.Stderr, "%v\n%s", why, debug.Stack())
		v.state.Doomed = false
		v.note()
	})
	child.Die()
}

// note writes the progress with one system call, which a kill cannot tear.
func (v *victim) note() {
	b, _ := json.Marshal(v.state)
	if _, err := v.file.WriteAt(fmt.Appendf(nil, "%-250s", b), 0); err != nil {
		panic(err)
	}
}

func (v *victim) during(method string, f func()) {
	v.state.Doing = method
	v.note()
	f()
	v.state.Doing = ""
	v.note()
}

func (v *victim) dieIn(delay time.Duration) {
	v.state.Doomed = true
	v.note()
	child.DieIn(delay)
}

func (v *victim) executeBlocks(members *message.Members) {
	history := make([][]step, len(v.Blocks))
	for i, ops := range v.Blocks {
		for _, op := range ops {
			history[i] = append(history[i], step{op: Op{Client: op.Client, Data: op.Data, Member: op.Member, Members: members, empty: op.Empty}})
		}
	}
	v.during("Applied", func() { v.state.Applied = v.askApplied() })
	v.skipTo(history[:v.state.Applied])
	began := time.Now()
	for n, ops := range history[v.seq:] {
		if elapsed := time.Since(began); !v.state.Doomed && n > 0 && (n == v.Safe || elapsed > safeTime) {
			if v.Spared {
				v.during("Close", v.close)
				break
			}
			v.dieIn(time.Duration(v.Fraction * float64(elapsed) * float64(n+1) / float64(n)))
		}
		v.state.Seq, v.given = v.seq+1, nil
		v.during("Execute", func() { v.perform(ops) })
		if v.Every > 0 && (n+1)%v.Every == 0 {
			v.during("Applied", func() { v.state.Applied = v.askApplied() })
			if v.state.Applied > 0 {
				v.state.Forgotten = v.state.Applied - message.Seq(n%2)
				v.during("Forget", func() { v.forget(v.state.Forgotten) })
			}
		}
	}
	v.state.Doomed = true
	v.note()
}

func (v *victim) restoreSnapshot() {
	var r io.Reader = bytes.NewReader(v.Snapshot)
	if v.Offset >= 0 {
		r = io.MultiReader(bytes.NewReader(v.Snapshot[:v.Offset]), deadlyReader{})
	}
	v.state.Doomed = true
	if v.Delay > 0 {
		v.dieIn(v.Delay)
	}
	v.during("Restore", func() {
		began := time.Now()
		switch err := v.restore(r, v.Seq); {
		case errors.Is(err, pbft.ErrDiscardState):
			v.state.Refused = true
		case err != nil:
			panic(err)
		default:
			v.state.Took = max(time.Since(began), 1)
		}
	})
}

// deadlyReader kills the process that reads from it.
type deadlyReader struct{}

func (deadlyReader) Read([]byte) (int, error) {
	child.Die()
	return 0, io.ErrUnexpectedEOF
}
