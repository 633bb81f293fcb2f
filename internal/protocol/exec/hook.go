package exec

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
)

// CallHook calls a function of the application that decides no result. If the application has a store, a panic fails only
// that call. The reads of any other application have a guard of their own (spec Q4). CallHook is safe for concurrent use.
func (a *App) CallHook(c extension.Call, hook func() error) error {
	if a.Store() == nil {
		return hook()
	}
	return a.survive(c, hook)
}

// survive calls hook. With App.OnPanic, its panic becomes an error, unless it is an Aborted (spec X24). The text of that
// error is equal on all replicas, so a client can believe it.
func (a *App) survive(c extension.Call, hook func() error) (err error) {
	if a.OnPanic == nil {
		return hook()
	}
	defer func() {
		switch p := recover().(type) {
		case nil:
		case Aborted:
			panic(p)
		default:
			err = fmt.Errorf("the application's %s panicked; see the replica's log", c.Function)
			a.OnPanic(extension.Panic{Call: c, Value: p})
		}
	}()
	if err = hook(); err != nil {
		_ = err.Error() // it panics too if the error is a nil pointer
	}
	return err
}
