package adversary

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary/linear"
)

// linearizable is invariant I14: the clients' history is linearizable with respect to the model.
type linearizable struct {
	chronicle

	model linear.Model
	steps int // the limit of the search, for each key
}

func linearizableWithin(m linear.Model, steps int) Option {
	return Holds(func() []Invariant { return []Invariant{&linearizable{model: m, steps: steps}} })
}

// The keys of Result.Marks that count the histories of I14.
const (
	markHistory   = "history checked"
	markUndecided = "history undecided"
)

// undecided says how many histories have passed only because the search reached its limit.
func undecided(marks map[string]uint64) string {
	text := fmt.Sprintf("Linearizable left %d of %d histories undecided", marks[markUndecided], marks[markHistory])
	if marks[markUndecided] > 0 {
		text += "; they may hide violations, so use more keys or shorter runs"
	}
	return text
}

// logUndecided reports a single run whose history is undecided.
func logUndecided(t testing.TB, r *Result) {
	t.Helper()
	if r.Marks[markUndecided] > 0 {
		t.Log(undecided(r.Marks))
	}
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
	r := linear.CheckWithin(history, l.model, l.steps)
	w.Sometimes(markHistory, true)
	w.Sometimes(markUndecided, r.Verdict == linear.Undecided)
	if r.Verdict != linear.Broken {
		return nil
	}

	// An attacker's operations are in no client's history, and may explain the results. They are added only now, because
	// operations without results make the check expensive.
	for _, op := range l.operations() {
		submitted[string(op)]--
		if submitted[string(op)] < 0 {
			history = append(history, linear.Op{Input: op, Unknown: true})
		}
	}
	verdict := linear.CheckWithin(history, tolerant(l.model), l.steps).Verdict
	w.Sometimes(markUndecided, verdict == linear.Undecided)
	if verdict != linear.Broken {
		return nil
	}
	return errors.New(r.String())
}

// tolerant returns a model in which an operation has no effect if m panics on it. A model need not expect bytes that the
// workload never draws.
func tolerant(m linear.Model) linear.Model {
	return linear.Model{
		Key: func(input []byte) (key string) {
			catch(func() { key = m.Key(input) })
			return key
		},
		Step: func(state string, input []byte) (next string, output []byte) {
			catch(func() { state, output = m.Step(state, input) })
			return state, output
		},
		ReadOnly: func(input []byte) (reads bool) {
			catch(func() { reads = m.ReadOnly != nil && m.ReadOnly(input) })
			return reads
		},
	}
}
