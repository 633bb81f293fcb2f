package chaos

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
)

const (
	stateDir     = "log.app" // in a replica's directory
	diffLinesMax = 40
	drainMax     = 2 * time.Second // for the replicas to execute what was in flight
)

// divergencePattern matches the failures that may mean that states differ. A replica's own error arrives as text.
var divergencePattern = regexp.MustCompile(strings.Join([]string{
	verdict.ErrState.Error(), verdict.ErrResults.Error(), "diverged at seq", "not deterministic", "do not reach the same state",
}, "|"))

// explainDivergence sets Result.Diff.
func (r *runner) explainDivergence(ctx context.Context) {
	out := &r.result
	if out.Failure == nil || !r.judge.OnState() || !divergencePattern.MatchString(out.Failure.Error()) {
		return
	}
	var err error
	if out.Diff, err = r.diff(ctx); err != nil {
		r.skipped(fmt.Sprintf("which keys differ; run 'state diff' on the kept data (%v)", err))
	}
}

// stored describes the database of a stopped replica on package state.
type stored struct {
	id     int
	block  int64
	digest string
}

var storedPattern = regexp.MustCompile(`block (\d+), digest (\w+)`)

// diff stops the replicas, and returns what `state diff` prints for two that differ, or "" if none do.
func (r *runner) diff(ctx context.Context) (string, error) {
	if !r.hasSubcommands() {
		return "", errors.New("the program may have no such subcommand")
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Patience)
	defer cancel()
	states, unread := r.stopAndRead(ctx)
	a, b, found := closest(states)
	if !found {
		return "", unread
	}
	other, err := r.cluster.Share(ctx, b.id, a.id, stateDir)
	if err != nil {
		return "", err
	}
	// Differences give exit status 1, so they are in the error.
	_, err = r.cluster.Run(ctx, a.id, "state", "diff", fmt.Sprintf("../replica%d/%s", a.id, stateDir), other)
	_, text, found := strings.Cut(fmt.Sprint(err), "\n--- ")
	if !found {
		return "", err
	}
	return fmt.Sprintf("'state diff' of replicas %d and %d:\n--- %s", a.id, b.id, shorten(text)), nil
}

// stopAndRead returns the states that can be read, and why the others cannot.
func (r *runner) stopAndRead(ctx context.Context) (states []stored, unread error) {
	draining, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	_, _ = r.cluster.Settle(draining, r.seats) // It is expected to fail.
	_ = r.cluster.Stop(r.seats...)             // Some may be down already.
	for _, id := range r.seats {
		output, err := r.cluster.Run(ctx, id, "state", "verify", stateDir)
		unread = errors.Join(unread, err)
		if m := storedPattern.FindStringSubmatch(string(output)); m != nil {
			block, _ := strconv.ParseInt(m[1], 10, 64) // It has only digits.
			states = append(states, stored{id, block, m[2]})
		}
	}
	return states, unread
}

// closest returns the two different states with the fewest blocks between them, whose effects clutter the list.
func closest(states []stored) (a, b stored, found bool) {
	for _, x := range states {
		for _, y := range states {
			if x.digest != y.digest && x.block <= y.block && (!found || y.block-x.block < b.block-a.block) {
				a, b, found = x, y, true
			}
		}
	}
	return a, b, found
}

// shorten leaves out the middle of a long list. Events are at its beginning, and keys and the total at its end.
func shorten(text string) string {
	lines := strings.SplitAfter(text, "\n")
	if len(lines) <= diffLinesMax {
		return text
	}
	head, tail := strings.Join(lines[:diffLinesMax/2], ""), strings.Join(lines[len(lines)-diffLinesMax/2:], "")
	return fmt.Sprintf("%s[%d lines are left out; run 'state diff' on the kept data for all]\n%s", head, len(lines)-diffLinesMax, tail)
}
