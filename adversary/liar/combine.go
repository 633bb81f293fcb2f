package liar

import (
	"strings"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Compose chains behaviours: the first gets the core's messages, the second those that the first sends, and so on.
func Compose(list ...Behaviour) Behaviour {
	names := make([]string, len(list))
	for i := range list {
		names[i] = list[i].Name
	}
	return Behaviour{
		Name: "compose(" + strings.Join(names, ",") + ")", About: "applies several behaviours in sequence",
		New: func(e *Env) Sender {
			out := Sender(e.Send)
			for i := len(list) - 1; i >= 0; i-- {
				c := *e
				c.Send = out
				out = list[i].New(&c)
			}
			return out
		},
	}
}

// Predicate decides when a behaviour is active. Is gets a message m on its way to a replica: one that the Byzantine
// replica sends or, in Watch, one of any replica. For messages that the Byzantine replica receives, to is the Byzantine
// replica itself.
type Predicate struct {
	Name string
	Is   func(e *Env, to message.ReplicaID, m message.Message) bool
}

// When returns a behaviour that acts as b while p holds, and honestly otherwise. b receives and watches all messages at
// all times. Messages that b sends on its own initiative are always sent.
func When(p Predicate, b Behaviour) Behaviour {
	return Behaviour{
		Name: "when(" + p.Name + "," + b.Name + ")", About: b.About, Source: b.Source,
		New: func(e *Env) Sender { return when(p.Is, b.New, e) },
	}
}

func when(is func(*Env, message.ReplicaID, message.Message) bool, begin func(*Env) Sender, e *Env) Sender {
	c := *e
	c.onReceive = func(f func(from message.ReplicaID, m message.Message) bool) {
		e.onReceive(func(from message.ReplicaID, m message.Message) bool { return f(from, m) && is(e, e.Self, m) })
	}
	c.onTraffic = func(f func(from, to message.ReplicaID, m message.Message) Verdict) {
		e.onTraffic(func(from, to message.ReplicaID, m message.Message) Verdict {
			v := f(from, to, m)
			if is(e, to, m) {
				return v
			}
			return Verdict{}
		})
	}
	lie := begin(&c)
	return func(to message.ReplicaID, m message.Message) {
		if is(e, to, m) {
			lie(to, m)
		} else {
			e.Send(to, m)
		}
	}
}

// After returns a behaviour that is honest for a time d and then acts as b.
func After(d clock.Duration, b Behaviour) Behaviour { return When(after(d), b) }

// Until returns a behaviour that acts as b for a time d and then is honest.
func Until(d clock.Duration, b Behaviour) Behaviour { return When(until(d), b) }

func after(d clock.Duration) Predicate {
	return Predicate{"after " + d.String(), func(e *Env, _ message.ReplicaID, _ message.Message) bool { return e.Elapsed() >= d }}
}

func until(d clock.Duration) Predicate {
	return Predicate{"until " + d.String(), func(e *Env, _ message.ReplicaID, _ message.Message) bool { return e.Elapsed() < d }}
}

// Coordinated returns a behaviour in which all Byzantine replicas follow one plan. plan is called once per scenario,
// with the first Byzantine replica, and returns the function that makes each Byzantine replica's Sender.
func Coordinated(name, about, source string, plan func(first *Env) func(*Env) Sender) Behaviour {
	return Behaviour{Name: name, About: about, Source: source, New: func(e *Env) Sender {
		made, ok := e.Brain.plans[name]
		if !ok {
			made = plan(e)
			e.Brain.plans[name] = made
		}
		return made(e)
	}}
}

// recipients are the names that "towards" accepts in addition to replica numbers.
var recipients = map[string]func(e *Env, to message.ReplicaID) bool{
	"upper":   func(e *Env, to message.ReplicaID) bool { return e.upper(to) },
	"lower":   func(e *Env, to message.ReplicaID) bool { return e.member(to) && !e.upper(to) },
	"victim":  func(e *Env, to message.ReplicaID) bool { return to == e.Brain.victimOf(e) },
	"others":  func(e *Env, to message.ReplicaID) bool { return e.member(to) && to != e.Brain.victimOf(e) },
	"primary": func(e *Env, to message.ReplicaID) bool { return to == e.Members().Primary(e.core.Entered) },
	"next":    func(e *Env, to message.ReplicaID) bool { return to == e.Members().Primary(e.core.Target+1) },
	"clients": func(e *Env, to message.ReplicaID) bool { return !e.member(to) },
}

// coreNumbers are the names that "when" can compare with a number.
var coreNumbers = map[string]func(e *Env) uint64{
	"view":    func(e *Env) uint64 { return uint64(e.core.Entered) },
	"target":  func(e *Env) uint64 { return uint64(e.core.Target) },
	"tip":     func(e *Env) uint64 { return uint64(e.core.Tip) },
	"decided": func(e *Env) uint64 { return uint64(e.core.Decided) },
	"stable":  func(e *Env) uint64 { return uint64(e.core.Stable) },
}

// comparisons lists the operators, longer ones first for the parser.
var comparisons = []struct {
	sign string
	is   func(a, b uint64) bool
}{
	{">=", func(a, b uint64) bool { return a >= b }},
	{"<=", func(a, b uint64) bool { return a <= b }},
	{">", func(a, b uint64) bool { return a > b }},
	{"<", func(a, b uint64) bool { return a < b }},
	{"=", func(a, b uint64) bool { return a == b }},
}
