package apply

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
)

// Agenda returns what the application waits for after the last block, or nil if it does not use the time (spec X16).
func (x *Executor) Agenda() *readings.Agenda { return x.agenda.Load() }

// KnowsAgenda reports whether Agenda reflects block 1, or the application cannot have one.
func (x *Executor) KnowsAgenda() bool { return !x.awaitsAgenda.Load() }

// IndexProblem describes the indexes that wait for a correction after the last block, or returns "".
func (x *Executor) IndexProblem() string {
	problem, _ := x.indexProblem.Load().(string)
	return problem
}

// publishAgenda publishes what the store and its indexes wait for. It is called before the first block and after each one.
func (x *Executor) publishAgenda() error {
	if x.App.Store() == nil || x.Files.Trial().Pending() {
		return nil
	}
	var agenda *readings.Agenda
	var indexes, aside string
	err := x.call(func() {
		store := x.App.FollowStore()
		agenda, indexes, aside = store.Agenda(), store.IndexProblem(), store.AsideProblem()
	})
	if err != nil {
		return err
	}
	x.indexProblem.Store(indexes)
	x.asideProblem.Store(aside)
	if agenda != nil {
		x.replaceAgenda(agenda)
	}
	x.awaitsAgenda.Store(x.Point().Seq == 0)
	return nil
}

// replaceAgenda publishes an agenda, and wakes those whom its changes concern.
func (x *Executor) replaceAgenda(agenda *readings.Agenda) {
	before := x.agenda.Swap(agenda)
	if before == nil {
		x.OnTime()
		return
	}
	if agenda.Fresh && agenda.Asked > before.Asked {
		x.ReadingWanted.Wake()
	}
	if agenda.Now > before.Now {
		x.TimeAdvanced.Wake()
	}
}

// incident describes a failure of the application that the replica has survived.
type incident struct {
	at   clock.Instant
	text string
}

// incidentListed is how long an incident counts as a problem. Nothing else would end it.
const incidentListed = 3600 * clock.Second

// listed returns the text of a recent incident, or "". i may be nil.
func (x *Executor) listed(i *incident) string {
	if i != nil && x.Clock.Now().Sub(i.at) < incidentListed {
		return i.text
	}
	return ""
}

// DeadlineProblem describes the deadlines that are set aside, and one that has failed recently, or returns "".
func (x *Executor) DeadlineProblem() string {
	aside, _ := x.asideProblem.Load().(string)
	return joinProblems(aside, x.listed(x.failedDeadline.Load()))
}

// logFailures logs the errors of deadlines and migrations, which reach no client. Any number of deadlines may fail at
// once, so each kind of failure gets one line in a second.
func (x *Executor) logFailures() {
	if x.App.Store() == nil {
		return
	}
	type kind struct {
		function string
		setAside bool
	}
	quietUntil := make(map[kind]clock.Instant)
	failures := 0
	x.App.Store().OnFailure(func(function, subject string, err error) {
		failures++
		_, setAside := err.(extension.SetAsideError) //nolint:errorlint // errors.As would call methods of the application's error
		k, now := kind{function, setAside}, x.Clock.Now()
		if now.Before(quietUntil[k]) {
			return
		}
		quietUntil[k] = now.Add(clock.Second)
		if function == "Expire" && !setAside {
			x.failedDeadline.Store(&incident{now, fmt.Sprintf("the deadline %.200q has failed in block %d, and does not run again: %.1000s", subject, x.Point().Seq+1, err)})
		}
		x.Log.Error("a function of the application has failed, and its writes are discarded", "function", function,
			"for", fmt.Sprintf("%.200s", subject), "block", x.Point().Seq+1, "err", fmt.Sprintf("%.1000s", err), "failures", failures)
	})
}
