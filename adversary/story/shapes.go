package story

import (
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// bands colours each lane by the view of its replica, and marks the periods in which the replica is down or paused.
func (p *plotter) bands() {
	s := p.s
	for who := range s.processes() {
		p.process(who)
	}
	for i := range s.Events {
		e := &s.Events[i]
		if e.Kind != sim.EventPause {
			continue
		}
		x := s.pauses[e]
		y, end := p.during(x.from, x.to)
		if end == 0 {
			continue // no events in this period
		}
		y = max(y, p.y[i]) // other events of that instant may precede the pause
		p.d.Bands = append(p.d.Bands, band{
			X: p.x(e.Replica) - bandWidth/2 - 4, Y: y, W: bandWidth + 8, H: end - y,
			Class: "paused", Title: s.participants[e.Replica].label + " is paused " + period(x.from, x.to),
		})
	}
}

// process draws the bands of one process, from its first start on.
func (p *plotter) process(who int) {
	s := p.s
	var b band
	flush := func(to int) {
		if b.Class != "" && to > b.Y {
			b.X, b.W, b.H = p.x(who)-bandWidth/2, bandWidth, to-b.Y
			p.d.Bands = append(p.d.Bands, b)
		}
	}
	y, view := marginTop, message.View(0)
	for i := range s.Events {
		e := &s.Events[i]
		y = max(y, p.y[i])
		if s.participantOf(e) != who {
			continue
		}
		if e.Kind == sim.EventEnter || e.Kind == sim.EventBoot || e.Kind == sim.EventEpoch {
			view = e.View
		}
		if next := s.bandAfter(e, view); next.Class != "" {
			flush(y)
			b = next
			b.Y = y
		}
	}
	flush(p.d.Height - 20)
}

// bandAfter returns the band that begins with an event of a process in a view. It has no class if the last one goes on.
func (s *Story) bandAfter(e *sim.Event, view message.View) band {
	who := &s.participants[s.participantOf(e)]
	begins := e.Kind == sim.EventEnter || e.Kind == sim.EventBoot || e.Kind == sim.EventEpoch
	switch {
	case ends(e):
		return band{Class: "down", Label: "down", Title: who.label + " is down"}
	case begins && who.untrusted:
		return band{Class: "untracked", Title: who.label + " runs; the simulator does not report its views"}
	case begins:
		title := fmt.Sprintf("%s in view %d from %s", who.label, view, formatDuration(e.At))
		return band{Class: fmt.Sprintf("v%d", view%8), Label: fmt.Sprintf("view %d", view), Title: title}
	case e.Kind == sim.EventLeave:
		title := fmt.Sprintf("%s has left view %d for view %d", who.label, view, e.View)
		return band{Class: fmt.Sprintf("v%d left", view%8), Label: fmt.Sprintf("to %d", e.View), Title: title}
	}
	return band{}
}

// cuts draws the period of each network partition across all lanes.
func (p *plotter) cuts() {
	s := p.s
	for _, c := range s.Scenario.Cuts {
		f := s.cut(c)
		y, end := p.during(f.from, f.to)
		if end == 0 {
			continue // no events in this period
		}
		p.d.Cuts = append(p.d.Cuts, band{
			X: marginLeft, Y: y, W: p.d.Width - marginLeft - marginRight, H: end - y, Class: "cut", Label: s.partition(&c), Title: f.Text,
		})
	}
}

// arrows draws the messages.
func (p *plotter) arrows() {
	s := p.s
	count := make(map[message.Kind]int)
	for i := range s.Events {
		e := &s.Events[i]
		if e.Kind != sim.EventSend || !p.shown[i] {
			continue
		}
		count[e.Msg.Kind()]++
		p.d.Arrows = append(p.d.Arrows, p.arrow(i, e))
	}
	p.kinds(count)
}

func (p *plotter) arrow(i int, e *sim.Event) arrow {
	s := p.s
	c := s.copies[e.ID]
	a := arrow{
		X1: p.x(e.Replica), Y1: p.y[i], X2: p.x(e.Peer), Y2: p.y[i], Step: c.step,
		Label: strings.TrimSpace(e.Msg.Kind().String() + " " + s.brief(e.Msg)), Title: p.about(e, c),
	}
	class := []string{"k-" + kindClass(e.Msg.Kind()), "m-" + e.Msg.Kind().String()}
	if s.participants[e.Replica].untrusted {
		class = append(class, "byliar")
	}
	if c.lie != "" {
		class = append(class, "lie")
	}
	if !s.needed[e.ID] && s.Result.Failure != nil {
		class = append(class, "spare")
	}
	side := 1
	if a.X2 < a.X1 {
		side = -1
	}
	a.X1 += side * bandWidth / 2
	if c.deliver >= 0 && c.deliver < len(p.y) && p.y[c.deliver] > 0 {
		a.Y2 = p.y[c.deliver]
		a.X2 -= side * (bandWidth/2 + 1)
	} else {
		a.Lost = true
		a.X2, a.Y2 = a.X1+side*46, a.Y1+16
		class = append(class, "lost")
	}
	a.Class = strings.Join(class, " ")
	a.LabelX, a.LabelY, a.Anchor = a.X2-side*9, a.Y2-4, "end"
	if side < 0 {
		a.Anchor = "start"
	}
	if p.d.Drawn > labelsMax {
		a.Label = ""
	}
	return a
}

// brief returns the short label of a message for an arrow.
func (s *Story) brief(m message.Message) string {
	switch m := m.(type) {
	case *message.PrePrepare:
		return s.names.of(m.Point())
	case *message.Body:
		return s.names.of((&message.PrePrepare{Parent: m.Parent, Header: m.Header}).Point())
	case interface{ Point() message.Point }:
		return s.names.of(m.Point())
	case *message.Suspect:
		return fmt.Sprint("v", m.View)
	case *message.ViewChange:
		return fmt.Sprint("v", m.View)
	case *message.NewView:
		return fmt.Sprint("v", m.View)
	case *message.Leave:
		return fmt.Sprint("v", m.View)
	}
	return ""
}

// about returns the tooltip of a message.
func (p *plotter) about(e *sim.Event, c *messageCopy) string {
	s := p.s
	text := fmt.Sprintf("%v %s\n%s, %s -> %s", e.Msg.Kind(), s.describeMessage(e.Msg), s.participants[e.Replica].label, formatDuration(e.At), s.participants[e.Peer].label)
	switch {
	case c.deliver >= 0:
		text += ", " + formatDuration(s.Events[c.deliver].At)
	case c.lost != "":
		text += ": lost (" + c.lost + ")"
	default:
		text += ": still in flight"
	}
	if c.repeat {
		text += "\nretransmission"
	}
	if c.lie != "" {
		text += "\nByzantine: " + c.lie
	}
	return text
}

// marks draws the events that involve only one participant.
func (p *plotter) marks() {
	s := p.s
	beside := make(map[[2]int]int) // width taken at a position, by participant and height
	for i := range s.Events {
		e := &s.Events[i]
		label, class := p.marked(e)
		if !p.shown[i] || label == "" {
			continue
		}
		at := [2]int{s.participantOf(e), p.y[i]}
		m := mark{
			X: p.x(at[0]) + bandWidth/2 + 3 + beside[at], Y: p.y[i], W: 7*len(label) + 8, Label: label, Class: class,
			Title: fmt.Sprintf("%s at %s %s", s.participants[at[0]].label, formatDuration(e.At), s.describeEvent(e)),
		}
		beside[at] += m.W + 3
		p.d.Marks = append(p.d.Marks, m)
	}
	for _, i := range s.suspects() {
		if p.d.BrokenY > 0 {
			p.d.Marks = append(p.d.Marks, mark{X: p.x(i), Y: p.d.BrokenY, Class: "broken", Title: s.headline()})
		}
	}
}

// marked returns the label and class of an event's mark, or "" if it has none.
func (p *plotter) marked(e *sim.Event) (label, class string) {
	s := p.s
	class = e.Kind.String()
	if ends(e) {
		label, graceful := endMark(e)
		if graceful {
			return label, "stop"
		}
		return label, sim.EventCrash.String()
	}
	switch e.Kind {
	case sim.EventDecide:
		if p.forked && len(s.names.chains[e.Point.Seq]) > 1 {
			class += " fork"
		}
		return s.names.of(e.Point), class
	case sim.EventStable:
		return "stable " + s.names.of(e.Point), class
	case sim.EventEvidence:
		return "evidence", class
	case sim.EventRead:
		return "read", sim.EventAck.String()
	case sim.EventAck:
		return "ok", class
	case sim.EventFault:
		if e.Note == bitFlipped {
			return "bit flip", class
		}
		return e.Note, class
	}
	return "", ""
}
