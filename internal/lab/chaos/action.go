package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

// action is a fault while it is applied.
type action struct {
	Fault
	*runner
	ids, others []int // Victims and Others, by id
	from        time.Duration
	heal        func() error
	hit         bool // it was injected, and has not turned out to lack its effect
}

func (a *action) onLinks() bool {
	return slices.Contains([]Kind{Partition, OneWay, Bridge, Leader, SlowLinks, Bandwidth, Loss}, a.Kind)
}

// held reports whether a fault controls the process of a replica. Other faults leave that process alone.
func (r *runner) held(id int) bool {
	return slices.ContainsFunc(r.active, func(a *action) bool { return !a.onLinks() && slices.Contains(a.ids, id) })
}

func (a *action) begin() (err error) {
	for _, seat := range a.Victims {
		if id := a.seats[seat]; a.onLinks() || !a.held(id) {
			a.ids = append(a.ids, id)
		}
	}
	for _, seat := range a.Others {
		a.others = append(a.others, a.seats[seat])
	}
	if a.Kind == Leader {
		a.ids = []int{a.primary()}
	}
	if len(a.ids) == 0 {
		a.miss("another fault held its replica")
		return nil
	}
	a.from, a.active = a.meter.now(), append(a.active, a)
	a.hit = true
	if a.onLinks() {
		a.heal = func() error { return a.cluster.SetNetwork(a.conditions()) }
		err = a.cluster.SetNetwork(a.conditions())
	} else {
		a.heal, err = a.strike()
	}
	if err != nil {
		a.hit = false
		a.say(fmt.Sprintf("could not complete %s: %s", a.Kind, a.event().Text))
	} else if a.hit {
		a.say(fmt.Sprintf("%s: %s", a.Kind, a.event().Text))
	}
	return err
}

// miss reports that the fault did not have its full effect, so it does not count.
func (a *action) miss(why string) {
	a.hit = false
	if a.ctx.Err() == nil {
		a.say(fmt.Sprintf("%s does not count, because %s", a.Kind, why))
		a.skipped(fmt.Sprintf("in some rounds, %s, because %s", a.Kind, why))
	}
}

// record adds the fault to the result if it has hit.
func (a *action) record() {
	if a.hit {
		a.note(a.event())
	}
}

func (a *action) end() error {
	if len(a.ids) == 0 {
		return nil
	}
	a.active = slices.DeleteFunc(a.active, func(o *action) bool { return o == a })
	defer a.record()
	return a.heal()
}

// event describes the action up to now.
func (a *action) event() Event {
	text := fmt.Sprintf("replicas %v", slices.Sorted(slices.Values(a.ids)))
	if len(a.ids) == 1 {
		text = fmt.Sprintf("replica %d", a.ids[0])
	}
	switch {
	case a.Startup > 0:
		text += ", and again during startup"
	case a.Kind == Break:
		text += fmt.Sprintf(", during or just after a state transfer to %d", a.ids[0])
		if a.Power {
			text += ", with a power failure"
		}
	case a.others != nil:
		text += fmt.Sprintf(" cut off from %v", a.others)
	case a.Kind == SlowLinks:
		text += fmt.Sprintf(", %v each way", a.Delay)
	case a.Kind == Bandwidth:
		text += fmt.Sprintf(", %g Mbit/s", a.Rate/1e6)
	case a.Kind == Loss:
		text += fmt.Sprintf(", %.0f %% of the packets", 100*a.Loss)
	case a.Kind == Liar:
		text += ", " + a.Behaviour
	}
	return Event{a.Kind, a.result.Rounds, a.from, a.meter.now(), text}
}

// conditions returns the configured network with all active faults.
func (r *runner) conditions() network.Conditions {
	ends, base := len(r.replicas)+1, r.cfg.Cluster.Network
	c := network.Conditions{Links: make([][]network.Link, ends), Bandwidth: make([]float64, ends)}
	copy(c.Bandwidth, base.Bandwidth)
	for from := range ends {
		for to := range ends {
			link := base.Link(from, to)
			for _, a := range r.active {
				if a.Kind == Bandwidth && slices.Contains(a.ids, from) {
					c.Bandwidth[from] = a.Rate
				} else if from != to && (a.affects(from, to) || !a.OneWay && a.affects(to, from)) {
					link = network.Link{Delay: link.Delay + a.Delay, Loss: max(link.Loss, a.Loss), Cut: link.Cut || a.cuts()}
				}
			}
			c.Links[from] = append(c.Links[from], link)
		}
	}
	return c
}

func (a *action) cuts() bool {
	return slices.Contains([]Kind{Partition, OneWay, Bridge, Leader}, a.Kind)
}

// affects reports whether a link leads from a victim to the far side. The victims of a cut still reach each other.
func (a *action) affects(from, to int) bool {
	if a.others != nil {
		return slices.Contains(a.ids, from) && slices.Contains(a.others, to)
	}
	return slices.Contains(a.ids, from) && !(a.cuts() && slices.Contains(a.ids, to))
}
