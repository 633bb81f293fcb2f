package story

import (
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// drawing is the space-time diagram, with a lane for each participant and time running downwards. All lengths are in
// pixels.
type drawing struct {
	Width, Height int
	Lanes         []lane
	Ticks         []tick
	Bands         []band
	Cuts          []band
	Arrows        []arrow
	Marks         []mark
	Kinds         []kindCount
	Drawn, All    int    // number of messages
	Quiet         bool   // minor messages are left out
	KeyOnlyUntil  string // time before which only key events are drawn, or ""
	BrokenY       int    // position of the violation, or 0
	Dense         bool
}

type lane struct {
	X            int
	Label, Short string
	Class        string // correct, liar, client
	Title        string
}

// tick is a label on the time axis. Gap means that the idle period above it is compressed.
type tick struct {
	Y     int
	Label string
	Gap   bool
}

// band is a period that a lane spends in one state, or a network partition across all lanes.
type band struct {
	X, Y, W, H int
	Class      string
	Label      string
	Title      string
}

// arrow is one copy of a message.
type arrow struct {
	X1, Y1, X2, Y2 int
	Class          string
	Label          string
	Title          string
	Step           int // number of the step that sent it, or 0
	Lost           bool
	LabelX, LabelY int
	Anchor         string
}

// mark is an event of one participant.
type mark struct {
	X, Y  int
	Class string
	Label string
	Title string
	W     int // width of a box around the label
}

type kindCount struct {
	Kind  string
	Class string
	Count int
	Off   bool // initially hidden
}

const (
	marginLeft  = 76
	marginTop   = 14
	marginRight = 24
	laneMin     = 118
	laneMax     = 230
	lanesWidth  = 740 // for all lanes together, if there are few
	bandWidth   = 22

	arrowsMax  = 3000 // beyond this many messages, the oldest routine ones are not drawn
	rowsSpaced = 400  // beyond this many rows, rows are packed more tightly
	labelsMax  = 250  // beyond this many messages, arrows have no labels
	lostMax    = 300  // beyond this many messages, lost ones are not drawn
)

// plotter computes the layout of a drawing.
type plotter struct {
	s      *Story
	d      *drawing
	lane   int   // width of a lane
	y      []int // by event: its y coordinate, if it is drawn
	shown  []bool
	forked bool
}

// draw computes the layout of the diagram.
func (s *Story) draw() *drawing {
	p := &plotter{s: s, d: &drawing{}, forked: len(s.forked()) > 0}
	p.lane = min(max(lanesWidth/max(len(s.participants), 1), laneMin), laneMax)
	p.choose()
	p.lanes()
	p.rows()
	p.bands()
	p.cuts()
	p.arrows()
	p.marks()
	return p.d
}

// choose decides which events to draw. Key events are drawn wherever they occur, and key messages may take up to half
// of the arrows. The remaining arrows go to the most recent messages. Lost messages are drawn only in a short run.
func (p *plotter) choose() {
	s := p.s
	p.shown = make([]bool, len(s.Events))
	for i := range s.Events {
		if s.Events[i].Kind == sim.EventSend {
			p.d.All++
		}
	}
	for i := range s.Events {
		if s.key[i] && (s.Events[i].Kind != sim.EventSend || p.d.Drawn < arrowsMax/2) {
			p.show(i)
		}
	}
	i := len(s.Events) - 1
	for ; i >= 0 && p.d.Drawn < arrowsMax; i-- {
		if !p.shown[i] {
			p.show(i)
		}
	}
	if i >= 0 {
		p.d.KeyOnlyUntil = formatDuration(s.Events[i].At)
	}
	p.d.Quiet = p.d.All > arrowsMax
}

// show adds an event to the diagram if it can be drawn. A delivery is added together with its send event.
func (p *plotter) show(i int) {
	s := p.s
	switch e := &s.Events[i]; e.Kind {
	case sim.EventSend:
		if !p.draws(e) {
			return
		}
		p.shown[i] = true
		p.d.Drawn++
		if at := s.copies[e.ID].deliver; at >= 0 {
			p.shown[at] = true
		}
	case sim.EventDeliver, sim.EventLost, sim.EventExecute:
	default:
		p.shown[i] = !s.initial(e)
	}
}

// quiet reports whether a message is left out because it is minor and there are too many.
func (p *plotter) quiet(e *sim.Event) bool { return p.d.All > arrowsMax && p.s.minor(e) }

// draws reports whether the sending of a message is drawn.
func (p *plotter) draws(e *sim.Event) bool {
	c := p.s.copies[e.ID]
	if c.deliver >= 0 {
		return !p.quiet(e)
	}
	return c.lost != "" && p.d.All <= lostMax && !p.s.minor(e)
}

func (p *plotter) lanes() {
	s := p.s
	for i := range s.participants {
		e := &s.participants[i]
		class := "correct"
		if e.client {
			class = "client"
		} else if e.faulty() {
			class = "liar"
		}
		p.d.Lanes = append(p.d.Lanes, lane{X: p.x(i), Label: e.label, Short: e.short, Class: class, Title: s.role(i)})
	}
	p.d.Width = marginLeft + p.lane*len(s.participants) + marginRight
}

func (p *plotter) x(who int) int { return marginLeft + p.lane*who + p.lane/2 }

// rows computes the y coordinate of each event. Each delivery has its own row. Other events share a row if they belong
// to one participant at one time. Long idle periods are compressed.
func (p *plotter) rows() {
	s := p.s
	n := 0
	for i := range s.Events {
		if p.shown[i] {
			n++
		}
	}
	row := 22
	if n > rowsSpaced {
		row, p.d.Dense = 9, true
	}
	p.y = make([]int, len(s.Events))
	y, who, labelled := marginTop, -2, -100
	at := clock.Duration(-1)
	for i := range s.Events {
		e := &s.Events[i]
		if !p.shown[i] {
			continue
		}
		own := s.participantOf(e)
		if e.Kind == sim.EventDeliver || e.At != at || own != who {
			gap := e.At - at
			if at < 0 {
				gap = 0
			}
			y += row + stretch(gap)
			if y-labelled >= 15 && e.At != at {
				p.d.Ticks = append(p.d.Ticks, tick{Y: y, Label: formatDuration(e.At), Gap: gap > 30*clock.Millisecond && at >= 0})
				labelled = y
			}
		}
		at, who = e.At, own
		p.y[i] = y
		if i == s.violation {
			y += 34
			p.d.BrokenY, p.y[i] = y, y
		}
	}
	p.d.Height = y + 40
}

// stretch returns the height of a period without events.
func stretch(gap clock.Duration) int {
	if gap <= 0 {
		return 0
	}
	return min(int(6*math.Log1p(float64(gap)/float64(clock.Millisecond))), 36)
}

// during returns the range of y coordinates of the events in the period [from, to).
func (p *plotter) during(from, to clock.Duration) (top, bottom int) {
	for i := range p.s.Events {
		at := p.s.Events[i].At
		if !p.shown[i] || at < from || at >= to {
			continue
		}
		if top == 0 {
			top = p.y[i] - 9
		}
		bottom = p.y[i] + 9
	}
	return top, bottom
}

// kindClass returns the colour class of a kind.
func kindClass(k message.Kind) string {
	switch k {
	case message.KindPrePrepare, message.KindBody, message.KindPiece:
		return "propose"
	case message.KindPrepare, message.KindPrepareCert:
		return "prepare"
	case message.KindCommit, message.KindCommitCert:
		return "commit"
	case message.KindSuspect, message.KindLeave, message.KindViewChange, message.KindNewView:
		return "change"
	case message.KindCheckpoint, message.KindCheckpointCert:
		return "checkpoint"
	case message.KindRequests, message.KindReply, message.KindRead, message.KindAnswers, message.KindWatch, message.KindEvents:
		return "request"
	}
	return "aside"
}

// kinds lists the drawn messages by kind, in the order of the protocol.
func (p *plotter) kinds(count map[message.Kind]int) {
	var list []message.Kind
	for k := range count { // order: sorted below
		list = append(list, k)
	}
	slices.Sort(list)
	for _, k := range list {
		p.d.Kinds = append(p.d.Kinds, kindCount{
			Kind: k.String(), Class: kindClass(k), Count: count[k], Off: k == message.KindStatus && p.d.Drawn > labelsMax,
		})
	}
}
