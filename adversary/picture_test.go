package adversary_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// docs/run.svg shows the events of a real simulation run.
func TestPictureIsDocumented(t *testing.T) {
	const file = "../docs/run.svg"
	sc := adversary.Scenario{
		Seed: 1, Clients: 1, Ahead: 1, Decisions: 5, Burst: true, Heal: clock.Second,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "equivocate"}},
		Crashes:   []sim.Crash{{Replica: 2, At: 20 * clock.Millisecond, Down: 90 * clock.Millisecond}},
	}
	sc.Links.DelayMin, sc.Links.DelayMax = 4*clock.Millisecond, 6*clock.Millisecond
	p := &picture{sent: map[uint64]clock.Duration{}, drawn: map[string]bool{}, decided: map[int]sim.Event{}}
	require.Nil(t, sim.Play(sc, sim.WithTrace(p.add)).Failure)
	want := p.String()
	for _, label := range []string{"two different blocks", "crashes", "restarts", "proves", "view 1", "catches up"} {
		require.Contains(t, want, label, "the run no longer has this event; choose another scenario")
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
	}
	have, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, want, string(have), "run go test ./adversary -run Documented -rewrite")
}

const (
	pictureTime  = 172 * clock.Millisecond
	pictureLanes = 4
)

func pictureX(at clock.Duration) float64 { return 100 + 780*float64(at)/float64(pictureTime) }
func pictureY(replica int) int           { return 70 + 66*replica }

// picture draws replicas as lanes and messages as lines between them. It leaves out retransmissions, clients and
// housekeeping messages.
type picture struct {
	votes, lines, marks strings.Builder // layers, from the bottom up

	sent     map[uint64]clock.Duration // by message ID
	drawn    map[string]bool
	decided  map[int]sim.Event // the last decision of each replica
	proposal string            // the first PRE-PREPARE of the Byzantine primary
	crashed  clock.Duration
}

// first reports whether it is called with these values for the first time.
func (p *picture) first(values ...any) bool {
	key := fmt.Sprintln(values...)
	seen := p.drawn[key]
	p.drawn[key] = true
	return !seen
}

func (p *picture) label(class string, x float64, y int, text string) {
	fmt.Fprintf(&p.marks, "<text class=%q x=\"%.0f\" y=\"%d\">%s</text>\n", class, x, y, text)
}

func (p *picture) add(e sim.Event) {
	if e.At > pictureTime || e.Replica >= pictureLanes || e.Peer >= pictureLanes {
		return
	}
	x, y := pictureX(e.At), pictureY(e.Replica)
	switch {
	case e.Kind == sim.EventSend:
		p.sent[e.ID] = e.At
	case e.Kind == sim.EventDeliver:
		p.addMessage(e)
	case e.Kind == sim.EventCrash:
		p.crashed = e.At
		p.label("note", x+8, y-11, "crashes")
	case e.Kind == sim.EventBoot && e.At > 0:
		from := pictureX(p.crashed)
		fmt.Fprintf(&p.marks, "<rect class=\"down\" x=\"%.0f\" y=\"%d\" width=\"%.0f\" height=\"10\"/>\n", from, y-5, x-from)
		p.label("note end", x, y+22, "restarts")
	case e.Kind == sim.EventEvidence && p.first("evidence"):
		fmt.Fprintf(&p.marks, "<circle class=\"proof\" cx=\"%.0f\" cy=\"%d\" r=\"5\"/>\n", x, y)
		p.label("note red end", x-8, y+20, "proves the equivocation")
	case e.Kind == sim.EventEnter && e.View > 0 && p.first("view", e.View):
		p.label("note orange", x-20, pictureY(0)-14, fmt.Sprintf("view change: replica %d is the primary of view %d", e.Replica, e.View))
	case e.Kind == sim.EventDecide && e.Replica != 0:
		// Blocks that are decided at almost the same time are drawn side by side.
		if last, ok := p.decided[e.Replica]; ok {
			e.At = max(e.At, last.At+7*clock.Millisecond/2)
		}
		p.decided[e.Replica], x = e, pictureX(e.At)
		fmt.Fprintf(&p.marks, "<rect class=\"block\" x=\"%.0f\" y=\"%d\" width=\"16\" height=\"16\" rx=\"3\"/>\n", x-8, y-8)
		p.label("seq", x, y+4, fmt.Sprint(e.Point.Seq))
		if e.Replica == 2 && p.first("caught up") {
			p.label("note", x-8, y+24, "catches up")
		}
	}
}

func (p *picture) addMessage(e sim.Event) {
	class, text, from := "", sim.Describe(e.Msg), pictureX(p.sent[e.ID])
	switch e.Msg.Kind() {
	case message.KindPrePrepare:
		class = "propose"
		if e.Peer != 0 {
			break
		}
		if p.proposal == "" {
			p.proposal = text
		}
		class = "lie"
		if text != p.proposal && p.first("equivocation") {
			p.label("note red", from, pictureY(0)-14, "the primary proposes two different blocks")
		}
	case message.KindPrepare, message.KindCommit:
		class = "vote"
	case message.KindViewChange, message.KindNewView:
		class = "change"
	case message.KindBlocks:
		class = "fetch"
	}
	layer := &p.lines
	if class == "vote" {
		layer = &p.votes
	}
	if class != "" && p.first(e.Peer, e.Replica, text) {
		fmt.Fprintf(layer, "<path class=%q d=\"M%.0f %dL%.0f %d\"/>\n", class, from, pictureY(e.Peer), pictureX(e.At), pictureY(e.Replica))
	}
}

const pictureHead = `<svg xmlns="http://www.w3.org/2000/svg" width="900" height="360" viewBox="0 0 900 360" role="img" font-family="Helvetica, Arial, sans-serif" font-size="13">
<title>A simulation run: a Byzantine primary equivocates, a replica crashes, and the cluster changes the view and decides blocks</title>
<!-- Generated by go test ./adversary -run Documented -rewrite -->
<style>
text { fill: #24292f }
path { fill: none }
.lane { stroke: #57606a; stroke-width: 1.5 }
.vote { stroke: #c4cbd3 }
.propose { stroke: #0969da; stroke-width: 1.8 }
.lie { stroke: #cf222e; stroke-width: 1.8 }
.change { stroke: #d4760a; stroke-width: 1.3 }
.fetch { stroke: #8250df; stroke-width: 1.3 }
.down { fill: #57606a }
.proof, .red { fill: #cf222e }
.orange { fill: #9a5200 }
.block { fill: #1a7f37 }
.seq { fill: #ffffff; font-size: 11px; text-anchor: middle }
.note { font-weight: bold; stroke: #ffffff; stroke-width: 5; paint-order: stroke }
.end { text-anchor: end }
.tick { fill: #57606a; font-size: 11px; text-anchor: middle }
</style>
<rect width="900" height="360" rx="6" fill="#ffffff"/>
<text x="16" y="26" font-size="15">One simulation run: the correct replicas agree despite a Byzantine primary and a crash</text>
`

func (p *picture) String() string {
	var b strings.Builder
	b.WriteString(pictureHead)
	for i := range pictureLanes {
		fmt.Fprintf(&b, "<text x=\"16\" y=\"%d\">replica %d</text>\n<path class=\"lane\" d=\"M100 %[3]dH880\"/>\n", pictureY(i)+4, i, pictureY(i))
	}
	fmt.Fprintf(&b, "<text class=\"red\" x=\"16\" y=\"%d\">Byzantine</text>\n", pictureY(0)+20)
	for at := clock.Duration(0); at < pictureTime; at += 20 * clock.Millisecond {
		fmt.Fprintf(&b, "<text class=\"tick\" x=\"%.0f\" y=\"302\">%d ms</text>\n", pictureX(at), at/clock.Millisecond)
	}
	for i, x := range [][2]string{{"lie", "equivocation"}, {"propose", "proposal"}, {"vote", "vote"}, {"change", "view change"}, {"fetch", "fetched blocks"}} {
		fmt.Fprintf(&b, "<path class=%q d=\"M%d 334h22\"/><text x=\"%d\" y=\"338\">%s</text>\n", x[0], 100+130*i, 128+130*i, x[1])
	}
	b.WriteString(`<rect class="block" x="760" y="326" width="16" height="16" rx="3"/><text x="782" y="338">decided block</text>` + "\n")
	return b.String() + p.votes.String() + p.lines.String() + p.marks.String() + "</svg>\n"
}
