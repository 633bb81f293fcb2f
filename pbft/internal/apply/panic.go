package apply

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
)

// panicError says what the application was doing when it panicked at a line of its source.
func (x *Executor) panicError(value any, line string) error {
	when := fmt.Sprintf("after block %d", x.callAfter.Load())
	if x.executing != 0 {
		when = fmt.Sprintf("in block %d%s", x.executing, x.unfinished())
	}
	err := fmt.Errorf("%w: panic %s: %v (%s)", life.ErrApplication, when, value, line)
	return remedy.Mark(err, remedy.Symptom{Kind: remedy.BrokenContract})
}

// unfinished names the deadline or the operation that has panicked, if that is known. It does not call DescribeOp,
// because the application may still hold its locks.
func (x *Executor) unfinished() string {
	if x.App.Store != nil {
		if name := x.App.Store.Expiring(); name != nil {
			return ", deadline " + quote([]byte(*name))
		}
	}
	if x.App.Unfinished != nil {
		if op := x.App.Unfinished(); op != nil {
			return fmt.Sprintf(", operation %d (%s) of client %x", op.Position, quote(op.Data), op.Client[:])
		}
	}
	return ""
}

// quotedMax is how many bytes of an operation are shown. It leaves room for text after a key and a signature in
// hexadecimal.
const quotedMax = 400

func quote(data []byte) string {
	if len(data) > quotedMax {
		return fmt.Sprintf("%q... of %d bytes", data[:quotedMax], len(data))
	}
	return fmt.Sprintf("%q", data)
}
