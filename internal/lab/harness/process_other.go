//go:build !linux

package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

var errNeedsLinux = fmt.Errorf("%w: this needs Linux", errors.ErrUnsupported)

func paused(pid int) (bool, error) {
	state, err := Execute(exec.Command("ps", "-o", "state=", "-p", fmt.Sprint(pid)))
	return bytes.Contains(state, []byte("T")), err
}

func dieWithParent(*syscall.SysProcAttr)        {}
func usageOf(int) (time.Duration, uint64, bool) { return 0, 0, false }
func killMarked(string) error                   { return nil }
func confine(int, float64) error                { return fmt.Errorf("CPU quota: %w", errNeedsLinux) }
func release(int) error                         { return nil }
func releaseAbandoned() []string                { return nil }
