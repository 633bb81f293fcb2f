package state

import (
	"errors"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/result"
)

// ErrPanic is the error of an operation on which Config.Apply has panicked, from edition 1 on. Clients know it as
// result.ErrPanic.
//
// That result is part of the history, so the fix needs a new version. In the old versions, return ErrPanic at the very
// place of the panic. The writes before it must stay, because they are charged although they are discarded.
const ErrPanic = result.ErrPanic

// callApply calls Config.Apply, and turns its panic into ErrPanic (ADR 115). Nothing else about the panic may reach the
// result, because its text can contain addresses, and changes with the release of Go.
func (tx *Tx) callApply(op pbft.Op) (value []byte, err error) {
	s := tx.store
	returned := false
	defer func() {
		if returned || !tx.survivesPanic() {
			return
		}
		err = ErrPanic
		switch p := recover().(type) {
		case nil: // runtime.Goexit, which goes on, or panic(nil) under GODEBUG=panicnil=1
		case exec.Aborted:
			panic(p)
		default:
			if s.onPanic != nil {
				report := extension.Panic{Value: p, Block: tx.Block(), Version: tx.Version(), Client: op.Client, User: tx.user, Data: op.Data}
				tx.store = nil // only some replicas call the methods of p, so those must not write
				s.onPanic(report)
			}
		}
	}()
	value, err = s.cfg.Apply(tx, op)
	if err != nil {
		err = errors.New(err.Error()) // that method panics too if the error is a nil pointer
	}
	returned = true
	return value, err
}

// survivesPanic reports whether callApply is to recover. Tx.run deals with a limit and with a failure of the database.
func (tx *Tx) survivesPanic() bool {
	s := tx.store
	failsTest := s.failOnPanic && s.onPanic == nil
	return !failsTest && tx.ended == nil && s.db.Err() == nil && tx.edition() >= 1
}

// OnPanic implements extension.Store.
func (s extended) OnPanic(report func(extension.Panic)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onPanic = report
}

// FailOnPanic implements storeprobe.Store.
func (s extended) FailOnPanic() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failOnPanic = true
}
