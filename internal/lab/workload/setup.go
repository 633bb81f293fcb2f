package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// A Setup submits at most setupBatch operations together, and fails if they take longer than setupPatience.
const (
	setupBatch    = 1000
	setupPatience = time.Minute
)

// ErrRefused means that the application has refused a line of a Setup from every user.
var ErrRefused = errors.New("it succeeded for no user")

// Setup creates the state that a load needs.
type Setup struct {
	Lines    [][]byte
	Users    *Users    // each of them sends each line; if nil, each line is sent once, as it is
	Warnings io.Writer // is told of refusals
}

// submitter is the part of a client.Client that a Setup needs.
type submitter interface {
	DoAll(ctx context.Context, ops [][]byte) (results [][]byte, errs []error)
}

// Run finishes each line before it begins the next, which may depend on it.
//
// Most refusals only cause a warning: a line that creates something shared succeeds for one user alone, and without
// users the application may not be on package state, so that its results merely look like refusals.
func (s Setup) Run(ctx context.Context, c submitter) error {
	var all refusals.Counter
	for _, line := range s.Lines {
		results, err := s.submit(ctx, c, line)
		if err != nil {
			return fmt.Errorf("set up with %#.60q: %w", line, err)
		}
		all.Merge(results)
	}
	if work := all.Summary(true); work != nil && work.Refused > 0 {
		fmt.Fprintf(s.Warnings, "warning: setup: %v\n", work)
	}
	return nil
}

func (s Setup) submit(ctx context.Context, c submitter, line []byte) (*refusals.Counter, error) {
	ops, err := s.operations(line)
	if err != nil {
		return nil, err
	}
	size := setupBatch
	if s.Users.byAdmin(line) {
		size = signed.Window // with more in flight, some nonces of that one key could become too old
	}
	counter := new(refusals.Counter)
	for batch := range slices.Chunk(ops, size) {
		attempt, cancel := context.WithTimeout(ctx, setupPatience)
		results, errs := c.DoAll(attempt, batch)
		cancel()
		if errs != nil {
			return nil, cmp.Or(errs...)
		}
		for _, result := range results {
			counter.Add(result)
		}
	}
	if work := counter.Summary(true); s.Users != nil && work != nil && work.Succeeded == 0 {
		return nil, fmt.Errorf("%w. %v", ErrRefused, work)
	}
	return counter, nil
}

func (s Setup) operations(line []byte) (ops [][]byte, _ error) {
	if s.Users == nil {
		return [][]byte{line}, nil
	}
	sign := s.Users.sign
	if s.Users.byAdmin(line) {
		sign = s.Users.signAsAdmin
	}
	for user := range s.Users.keys {
		op, err := sign(line, user)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}
