package adversary

import (
	"errors"

	"github.com/twothirds-bft/twothirds/adversary/linear"
)

// linearizable is invariant I14: the clients' history is linearizable with respect to the model.
type linearizable struct {
	chronicle

	model linear.Model
}

func (*linearizable) Name() string { return "I14" }

func (l *linearizable) AtEnd(w *World) error {
	history := make([]linear.Op, 0, len(w.History()))
	submitted := map[string]int{}
	for _, o := range w.History() {
		submitted[string(o.Input)]++
		history = append(history, linear.Op{
			Client: o.Client, Input: o.Input, Output: o.Output,
			Call: o.Call.Nanoseconds(), Return: o.Return.Nanoseconds(), Unknown: !o.Done,
		})
	}
	r := linear.Check(history, l.model)
	if r.Verdict != linear.Broken {
		return nil
	}

	// An attacker's operations are in no client's history, and may explain the results. They are added only now, because
	// a model may panic on bytes that the workload never draws.
	for _, op := range l.operations() {
		submitted[string(op)]--
		if submitted[string(op)] < 0 {
			history = append(history, linear.Op{Input: op, Unknown: true})
		}
	}
	explained := false
	catch(func() { explained = linear.Check(history, l.model).Verdict != linear.Broken })
	if explained {
		return nil
	}
	return errors.New(r.String())
}
