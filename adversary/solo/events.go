package solo

import (
	"bytes"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// eventsRead is the most events that are read at once. Older ones are left out.
const eventsRead = 1024

var eventMethods = []string{"AdmitWatcher", "EventRange", "Event"}

// events is what a pbft.EventSource shows after a block (spec W1).
type events struct {
	seq           message.Seq
	removed, last uint64
	list          []message.Event // ends with the last one
}

// skipped returns the number of the event before the list.
func (e events) skipped() uint64           { return e.last - uint64(len(e.list)) }
func (e events) at(n uint64) message.Event { return e.list[n-e.skipped()-1] }
func (e events) bounds() string            { return fmt.Sprintf("(removed %d, last %d)", e.removed, e.last) }

// changed returns the first event that both lists have and that differs, or nil.
func (e events) changed(other events) []value {
	for n := max(e.skipped(), other.skipped()); n < min(e.last, other.last); n++ {
		switch a, b := e.at(n+1), other.at(n+1); {
		case !bytes.Equal(a.Data, b.Data):
			one, two := excerpts(a.Data, b.Data)
			return []value{{fmt.Sprint("data of event ", n+1), [2]string{one, two}}}
		case a.Block != b.Block:
			return []value{{fmt.Sprint("Block of event ", n+1), [2]string{fmt.Sprint(a.Block), fmt.Sprint(b.Block)}}}
		}
	}
	return nil
}

// compare returns the first difference, or nil.
func (e events) compare(other events) []value {
	if e.removed != other.removed || e.last != other.last {
		return []value{{"range of events", [2]string{e.bounds(), other.bounds()}}}
	}
	return e.changed(other)
}

// events returns copies of the events after a number. An application that is no pbft.EventSource has none.
func (a *actor) events(after uint64) events {
	e := events{seq: a.seq}
	source, ok := a.app.(pbft.EventSource)
	if !ok {
		return e
	}
	const rule = "EventRange returns the numbers of the last removed and the last emitted event, which are both 0 at first. Event must return every event with removed < number <= last."
	var err error
	a.call("EventRange")
	if e.removed, e.last, err = source.EventRange(); err != nil {
		panic(misuse{what: fmt.Sprintf("EventRange fails after %s: %v", thisOp, err), rule: rule})
	} else if e.removed > e.last {
		panic(misuse{what: fmt.Sprintf("EventRange returns the impossible range %s after %s", e.bounds(), thisOp), rule: rule})
	}
	for n := max(after, e.removed, e.last-min(e.last, eventsRead)); n < e.last; n++ {
		a.call("Event")
		event, err := source.Event(n + 1)
		if err != nil {
			panic(misuse{what: fmt.Sprintf("Event(%d) fails although EventRange returns %s: %v", n+1, e.bounds(), err), rule: rule})
		} else if len(event.Data) > message.EventMax {
			panic(misuse{
				what: fmt.Sprintf("event %d has %d bytes after %s, but the limit is %d", n+1, len(event.Data), thisOp, message.EventMax),
				rule: "No replica sends such an event, so every watch stalls before it. Split the event, or reject the operation.",
			})
		}
		event.Data = bytes.Clone(event.Data)
		e.list = append(e.list, event)
	}
	return e
}

// compareEvents compares the replicas' ranges, and their events after a number.
func (p *play) compareEvents(after uint64) {
	if p.found != nil {
		return
	}
	p.at = p.one
	if p.early != nil {
		p.events = p.early[p.block].events
	} else {
		p.events = p.one.events(after)
	}
	p.at = p.two
	if list := p.events.compare(p.two.events(after)); list != nil {
		p.differ(emitted, p.done-1, "", "")
		p.found.event = list[0]
	}
}

// watch reads the second replica's events as for a watcher, and checks that they continue those that it read before.
func (p *play) watch(ops []step) {
	for i := range ops {
		key, _ := ops[i].op.sender()
		p.two.call("AdmitWatcher")
		_ = p.two.app.(pbft.EventSource).AdmitWatcher(key) // the events are tested even if this client may not see them
	}
	was, now := p.events, p.two.events(0)
	if now.removed < was.removed || now.last < was.last {
		panic(misuse{
			what: "the range of events goes backwards after " + thisOp, values: was.compare(now), methods: []string{"Execute", "EventRange"},
			rule: "A cursor holds an event's number, so numbers must never be used again. Keep counting when you remove events.",
		})
	}
	if list := was.changed(now); list != nil {
		panic(misuse{
			what: "an earlier event changes after " + thisOp, values: list, methods: []string{"Execute", "Event"},
			rule: "Clients read an event at different times, so it must never change. Store its own copy of the data, and the Seq of its block.",
		})
	}
	for n := max(was.last, now.skipped()); n < now.last; n++ {
		if block := now.at(n + 1).Block; block <= was.seq || block > now.seq {
			panic(misuse{
				what: fmt.Sprintf("event %d has Block %d, which did not emit it", n+1, block), methods: []string{"Execute", "Event"},
				rule: "Store Block.Seq with each event. After a restore from a backup, clients tell from it which events were lost.",
			})
		}
	}
	p.events = now
	p.compareStates()
}
