package state

import (
	"errors"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/result"
)

// ErrPanic is the error of an operation on which Config.Apply has panicked, from edition 1 on. Clients know it as
// result.ErrPanic. From edition 2 on, it is also the reason for which a panic of Config.Expire sets its deadline aside.
//
// That result is part of the history, so the fix needs a new version. In the old versions, return ErrPanic at the very
// place of the panic. The writes before it must stay, because they are charged although they are discarded.
const ErrPanic = result.ErrPanic

func (tx *Tx) callApply(op pbft.Op) (value []byte, err error) {
	call := extension.Call{Function: "Apply", Client: op.Client, User: tx.user, Data: op.Data}
	err = tx.call(call, 1, func() (err error) {
		value, err = tx.store.cfg.Apply(tx, op)
		return plain(err)
	})
	return value, err
}

// plain returns an error that calls no method of the application. Error itself panics if err holds a nil pointer.
func plain(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(err.Error())
}

// call calls the rules, and from an edition on turns their panic into ErrPanic (ADR 115). Nothing else about the panic
// may reach the result, because its text can contain addresses, and changes with the release of Go.
func (tx *Tx) call(c extension.Call, edition int, f func() error) (err error) {
	s := tx.store
	returned := false
	defer func() {
		if returned || !tx.survivesPanic(edition) {
			return
		}
		err = ErrPanic
		switch p := recover().(type) {
		case nil: // runtime.Goexit, which goes on, or panic(nil) under GODEBUG=panicnil=1
		case exec.Aborted:
			panic(p)
		default:
			if s.onPanic != nil {
				report := extension.Panic{Call: c, Value: p, Block: tx.Block(), Version: tx.Version()}
				tx.store = nil // only some replicas call the methods of p, so those must not write
				s.onPanic(report)
			}
		}
	}()
	s.running.begin(c)
	err = f()
	returned = true
	return err
}

// survivesPanic reports whether Tx.call is to recover. Tx.run deals with a limit and with a failure of the database.
func (tx *Tx) survivesPanic(edition int) bool {
	s := tx.store
	failsTest := s.failOnPanic && s.onPanic == nil
	return !failsTest && tx.ended == nil && s.db.Err() == nil && tx.edition() >= edition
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
