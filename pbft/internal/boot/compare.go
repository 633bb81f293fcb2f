package boot

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/logstore"
	"github.com/twothirds-bft/twothirds/internal/replica/exec"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/describe"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The log also has the results of each block. If another program executes the block again, the replica compares its
// results with these, so that what clients were told cannot change unnoticed (spec X9).

// comparison compares the results of blocks that are executed again with those in the log.
type comparison struct {
	*apply.Executor

	first       *RewrittenError // the first difference, or nil
	corrected   bool            // the recovery generation was raised, so differences are expected (spec C6)
	corrections io.Writer       // takes a line for each of those, unless it is nil
}

// compare compares the results of a block. It stops at the first difference, unless the application was corrected.
func (c *comparison) compare(b exec.Batch, results [][]byte) error {
	if c.first != nil {
		return nil //nolint:nilerr // judge returns that error once it is known to matter
	}
	told, err := c.Store.Results(b.Point.Seq)
	i := 0
	for r := range b.Executed {
		for op := range r.Ops() {
			if err == nil && c.first == nil && i < len(told) && !told[i].Equal(results[i]) {
				err = c.report(&RewrittenError{
					Seq: b.Point.Seq, Operation: i + 1, Again: c.Again + 1,
					Asked: describe.Op(c.App.Value, op), Told: c.describe(op, told[i]), Now: describe.Result(c.App.Value, op, results[i]),
				})
			}
			i++
		}
	}
	return err
}

func (c *comparison) report(e *RewrittenError) error {
	if !c.corrected {
		c.first = e
		return nil
	}
	c.Log.Warn("the fixed application changes a result that a client has already received", "block", e.Seq, "operation", e.Operation, "asked", e.Asked, "told", e.Told, "right", e.Now)
	if c.corrections == nil {
		return nil
	}
	if _, err := fmt.Fprintln(c.corrections, e.difference()); err != nil {
		return fmt.Errorf("pbft: Config.Corrections: %w", err)
	}
	return nil
}

// judge returns the error that stops the start after a block, if there is one. err is an error of the block's
// execution. A difference stops the start only above the last stable checkpoint, at low: up to there the certificate
// decides which result is right, and the difference only helps to explain a state that is wrong.
func (c *comparison) judge(seq, low message.Seq, err error) error {
	switch {
	case c.first == nil || seq < low:
		return err
	case err != nil:
		return fmt.Errorf("%w\n%w", c.first, err)
	case seq == low:
		c.first = nil
		return nil
	}
	return c.first
}

// describe returns a result that clients were told, as the application describes it.
func (c *comparison) describe(op []byte, told logstore.Result) string {
	b, hashed := told.Value()
	if hashed {
		return "a longer result, with the SHA-256 " + hex.EncodeToString(b)
	}
	return describe.Result(c.App.Value, op, b)
}

// Executable returns the digest of this process's executable. If that cannot be read it returns "", which is taken for
// another program than before.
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
