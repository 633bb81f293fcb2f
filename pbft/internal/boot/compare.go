package boot

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/base/describe"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// comparison compares the results of blocks that are executed again with those in the log, so that what clients were
// told cannot change unnoticed (spec X9).
type comparison struct {
	*apply.Executor

	logged func(message.Seq) ([]logstore.Result, error)

	certified message.Seq // up to this block, a certificate decides which results are right
	last      message.Seq // earlier processes have logged no results above this block

	diverged    bool        // the logged results are known to be wrong (spec C2), or the log has none
	corrected   bool        // the recovery generation was raised, so other results are expected (spec C6)
	corrections io.Writer   // takes a line for each of those, unless it is nil
	accept      message.Seq // the operator accepts the differences if they begin in this block
	accepted    bool        // they have begun there

	first *RewrittenError // the first unexpected difference, or nil
}

// newComparison returns the comparison for the current plan.
func (s *startup) newComparison() *comparison {
	certified := max(s.plan.Low, s.disk.Stable)
	return &comparison{
		Executor:    s.Executor,
		logged:      s.Store.Results,
		certified:   certified,
		last:        max(s.disk.Decided, certified+2*s.Interval), // execution can be ahead of the logged certificate (spec N6)
		diverged:    s.Store.Program() == "",
		corrected:   s.Again > s.Store.Again(),
		corrections: s.opts.Corrections,
		accept:      s.opts.AcceptResults,
	}
}

// check returns a *RewrittenError if a result that no certificate covers has changed.
func (c *comparison) check(b exec.Batch, results [][]byte) error {
	if b.Point.Seq <= c.certified && !c.corrected || b.Point.Seq > c.last {
		return nil
	}
	if err := c.compare(b, results); err != nil {
		return err
	}
	if c.first != nil {
		return c.first
	}
	return nil
}

// compare reports the differences in a block, up to the first unexpected one.
func (c *comparison) compare(b exec.Batch, results [][]byte) error {
	if c.first != nil {
		return nil //nolint:nilerr // the caller returns that error once it is known to matter
	}
	if c.diverged && !c.corrected {
		return nil
	}
	told, err := c.logged(b.Point.Seq)
	if err != nil || len(told) == 0 {
		return err
	}
	for _, e := range c.differences(b, results, told) {
		e.Seq, e.Again = b.Point.Seq, c.Again+1
		err := c.report(e)
		if errors.As(err, new(fixError)) { // finish may have erased them, and the next start must refuse this block too
			c.Store.PutBackResults(e.Seq, told)
		}
		if err != nil || c.first != nil {
			return err
		}
	}
	return nil
}

// difference is an outcome that is not the logged one.
type difference struct {
	*RewrittenError

	executedOnce bool // only one of the two programs has executed the operation in this block
}

// differences lists the operations of a block whose outcomes are not the logged ones.
func (c *comparison) differences(b exec.Batch, results [][]byte, told []logstore.Result) (list []difference) {
	count := 0
	for op, postponed := range b.Offered {
		count++
		if count > len(told) {
			continue
		}
		logged := told[count-1]
		var now string
		switch {
		case postponed && logged.Postponed():
			continue
		case postponed:
			now = "that it is now postponed"
		default:
			result := results[0]
			results = results[1:]
			if logged.Equal(result) {
				continue
			}
			now = describe.Result(c.App.Value, op, result)
		}
		e := &RewrittenError{Operation: count, Asked: describe.Op(c.App.Value, op), Told: c.describe(op, logged), Now: now}
		list = append(list, difference{e, postponed || logged.Postponed()})
	}
	if count != len(told) { // the limits of sessions have changed
		e := &RewrittenError{
			Operation: min(len(told), count) + 1,
			Asked:     "admitted in only one execution", Told: fmt.Sprint(len(told), " outcomes"), Now: fmt.Sprint(count),
		}
		list = append(list, difference{e, true})
	}
	return list
}

// report returns an error at once if a fix changes which operations are executed. No certificate can excuse that,
// because those of the earlier generation say nothing about the new state (spec C6).
func (c *comparison) report(e difference) error {
	attrs := []any{"block", e.Seq, "operation", e.Operation, "asked", e.Asked, "told", e.Told, "right", e.Now}
	if e.Seq == c.accept && (c.corrected && e.executedOnce || !c.corrected && e.Seq > c.certified) {
		c.accepted = true
	}
	switch {
	case c.corrected && e.executedOnce && !c.accepted:
		e.Again = c.Again
		return fixError{e.RewrittenError}
	case c.corrected:
		c.Log.Warn("the fixed application changes a result that a client has already received", attrs...)
		if _, err := fmt.Fprintln(cmp.Or(c.corrections, io.Discard), e.difference()); err != nil {
			return fmt.Errorf("pbft: Config.Corrections: %w", err)
		}
	case c.accepted:
		c.Log.Warn("replacing a logged result, because accept_results is set", attrs...)
	default:
		c.first = e.RewrittenError
	}
	return nil
}

// explain takes the verdict on the state at the stable checkpoint. A difference up to there matters only as the
// explanation of a wrong state.
func (c *comparison) explain(diverged error) error {
	first := c.first
	c.first = nil
	if first == nil || diverged == nil {
		return diverged
	}
	return fmt.Errorf("%w\n%w", certifiedError{first}, diverged)
}

// finish deals with the logged results of the blocks that the start has not executed. If they are void, it erases them,
// so that no later start is held to them. The running replica goes on comparing in any case. The start has executed the
// blocks after base.
func (c *comparison) finish(base message.Seq) error {
	c.first = nil // the replay may have ended below the stable checkpoint
	remaining := make(map[message.Seq][]logstore.Result)
	for seq := c.certified + 1; seq <= c.last; seq++ {
		if base < seq && seq <= c.Point().Seq {
			continue
		}
		logged, err := c.Store.Results(seq)
		if err != nil {
			return err
		}
		if len(logged) == 0 {
			continue
		}
		remaining[seq] = logged
		if c.diverged || c.corrected {
			c.Store.PutResults(seq, nil)
		}
	}
	c.logged = func(seq message.Seq) ([]logstore.Result, error) {
		defer delete(remaining, seq)
		return remaining[seq], nil
	}
	return nil
}

// describe returns a result that clients were told, as the application describes it.
func (c *comparison) describe(op []byte, told logstore.Result) string {
	if told.Postponed() {
		return "that it was postponed"
	}
	b, hashed := told.Value()
	if hashed {
		return "a longer result, with the SHA-256 " + hex.EncodeToString(b)
	}
	return describe.Result(c.App.Value, op, b)
}

// Executable returns the digest of this process's executable, or "" if that cannot be read.
var Executable = sync.OnceValue(func() string {
	f, err := os.Open("/proc/self/exe") // the file of that name may have been replaced since
	if err != nil {
		path, _ := os.Executable()
		if f, err = os.Open(path); err != nil {
			return ""
		}
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil))
})
