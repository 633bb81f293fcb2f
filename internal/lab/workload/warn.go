package workload

import (
	"bytes"
	"fmt"
)

// warn reports the first line that looks like a comment, and the first that looks empty. Such lines are still sent,
// because they may be operations of the application.
func (s *Source) warn(number int, line []byte) {
	var what string
	switch text := bytes.TrimSpace(line); {
	case len(text) == 0:
		what = "has only white space"
	case text[0] == '#', bytes.HasPrefix(text, []byte("//")), bytes.HasPrefix(text, []byte("-- ")):
		what = "looks like a comment"
	default:
		return
	}
	if !s.warned[what] {
		s.warned[what] = true
		fmt.Fprintf(s.warnings, "warning: %s: line %d %s, but is sent to the application: %.60q; remove all such lines unless you mean to send them\n",
			s.name, number, what, line)
	}
}
