package state_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

func (s *scripted) tryVersions() (uint32, error) {
	store, _ := extension.As[extension.Store](s)
	return store.TryVersions("", 0)
}

// history returns the version, and the migrations that have had an effect.
func (s *scripted) history(t *testing.T) (text string) {
	require.NoError(t, s.do(func(tx *state.Tx) { text = fmt.Sprintf("%d: %s", tx.Version(), tx.Get("history")) }))
	return text
}

// obstructed returns rules whose migration to version 2 calls fail while there is an obstacle (spec X17).
func obstructed(fail func(*state.Tx) error) state.Config {
	return state.Config{NewestVersion: 3, Migrate: func(tx *state.Tx) error {
		tx.Set("history", fmt.Append(tx.Get("history"), tx.Version()))
		if tx.Version() == 2 && tx.Get("obstacle") != nil {
			return fail(tx)
		}
		return nil
	}}
}

func TestTrialLimitsTheOfferAndLeavesNothing(t *testing.T) {
	s := newScripted(t, obstructed(func(*state.Tx) error { return io.EOF }))
	newest, err := s.tryVersions()
	require.NoError(t, err)
	require.EqualValues(t, 3, newest)
	require.NoError(t, s.do(func(tx *state.Tx) { tx.Set("obstacle", nil) }))
	before := s.Digest()

	newest, err = s.tryVersions()

	require.ErrorIs(t, err, io.EOF)
	require.EqualValues(t, 1, newest)
	require.Equal(t, "0: 0", s.history(t))
	require.Equal(t, before, s.Digest())
}

func TestFailedMigrationKeepsTheOldVersion(t *testing.T) {
	digests := map[pbft.Digest]bool{}
	for _, fail := range []func(*state.Tx) error{
		func(*state.Tx) error { return io.EOF },
		func(*state.Tx) error { panic("a bug") },
		func(tx *state.Tx) error {
			tx.Now()
			tx.Keep()
			tx.Set("long", make([]byte, state.ValueMax+1))
			return nil
		},
	} {
		s := newScripted(t, obstructed(fail))
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Set("obstacle", nil) }))
		s.block.Version = 1
		require.Equal(t, "1: 01", s.history(t))

		s.block.Version = 2
		require.Equal(t, "1: 01", s.history(t))
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Delete("obstacle") }))
		require.Equal(t, "1: 01", s.history(t))
		digests[s.Digest()] = true

		s.block.Version = 3
		require.Equal(t, "3: 0123", s.history(t))
	}
	require.Len(t, digests, 1, "a later program need only fail too")
}

func TestFailedMigrationIsRemembered(t *testing.T) {
	s := newScripted(t, obstructed(func(*state.Tx) error { return io.EOF }))
	for s.block.Version = range uint32(4) {
		require.NoError(t, s.do(func(tx *state.Tx) { tx.Set("obstacle", nil) }))
	}

	_, err := s.tryVersions()
	require.ErrorContains(t, err, "version 1 is still serving")

	require.NoError(t, s.Close())
	newer := openStore(t, state.Config{Apply: interpreter.Apply, OldestVersion: 2, NewestVersion: 3}, s.dir)
	require.Panics(t, func() { newer.Execute(&pbft.Block{Seq: 5, Version: 3}) })
}

func TestFirstMigrationMustSucceed(t *testing.T) {
	s := newScripted(t, state.Config{Migrate: func(tx *state.Tx) error { return fmt.Errorf("got %s", tx.InitialData()) }})

	require.PanicsWithError(t, "block 1 was aborted: migrate the state to version 0: got keys", func() {
		s.Execute(&pbft.Block{Seq: 1, InitialData: "keys"})
	})
}

func TestTrialIncludesTheFirstStep(t *testing.T) {
	s := newScripted(t, state.Config{
		NewestVersion: 1,
		Expire:        func(*state.Tx, string) error { panic("a bug") },
		Migrate: func(tx *state.Tx) error {
			if tx.Version() == 1 {
				tx.SetDeadline("job", time.Time{})
			}
			return nil
		},
	})

	newest, err := s.tryVersions()

	require.ErrorContains(t, err, `deadline "job": panic: a bug (migrate_test.go:`)
	require.Zero(t, newest)
}

// A release that repeats one cluster's failure must also work in other clusters.
func TestTrialPassesOverAPastFailure(t *testing.T) {
	for supported, offered := range map[uint32]uint32{1: 0, 2: 2} {
		s := newScripted(t, state.Config{NewestVersion: supported, Migrate: func(tx *state.Tx) error {
			if tx.TargetVersion() == 1 {
				return state.ErrPastFailure
			}
			return nil
		}})

		newest, _ := s.tryVersions()

		require.Equal(t, offered, newest)
	}
}
