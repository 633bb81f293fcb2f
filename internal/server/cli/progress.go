package cli

import (
	"fmt"
	"io"
	"os"
)

// Progress is a terminal line that is updated in place. It is nil if standard error is not a terminal.
type Progress struct{ w io.Writer }

// NewProgress returns the line of standard error.
func NewProgress() *Progress {
	if !IsTerminal(os.Stderr) {
		return nil
	}
	return &Progress{os.Stderr}
}

// Show replaces the line. A narrow terminal truncates it, because a wrapped line could not be replaced.
func (p *Progress) Show(format string, args ...any) {
	if p != nil {
		fmt.Fprintf(p.w, "\r\033[K\033[?7l%s\033[?7h", fmt.Sprintf(format, args...))
	}
}

// Clear removes the line. Call it before other output.
func (p *Progress) Clear() {
	if p != nil {
		fmt.Fprint(p.w, "\r\033[K")
	}
}

// IsTerminal reports whether f is a character device.
func IsTerminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}
