package record

import (
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The record of an application on package state also has these lines.
const (
	OnState = "# package state\n"  // at each start
	Changed = "# digest changed\n" // a block with operations has changed the digest
)

// Application is the part of pbft.Application that a record needs.
type Application interface{ Digest() message.Digest }

func writeMark(w io.Writer, line string) error {
	if _, err := io.WriteString(w, "\n"+line); err != nil {
		return fmt.Errorf("%s: %w", Env, err)
	}
	return nil
}

// markChange adds the line Changed to what next records. It asks for digests only until then. The first block does not
// count, nor does a block without operations, because a migration changes the state without any load.
func markChange(w io.Writer, app Application, next exec.Observer) exec.Observer {
	var (
		last    message.Seq
		digest  message.Digest // after last
		changed bool
	)
	return func(batch exec.Batch, results [][]byte) error {
		if err := next(batch, results); err != nil || changed {
			return err
		}
		before, known := digest, last > 0 && batch.Point.Seq == last+1
		last, digest = batch.Point.Seq, app.Digest()
		changed = known && len(results) > 0 && digest != before
		if !changed {
			return nil
		}
		return writeMark(w, Changed)
	}
}
