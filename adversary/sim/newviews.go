package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks view changes: which view a replica enters, when it may and must send a NEW-VIEW, and when it must
// follow a primary that resigns.

// newViewChecks is the state of these checks since the replica last started.
type newViewChecks struct {
	commitView message.View // view of the last commit certificate
	asked      []viewRequest
	reports    []message.Rank // rank in each member's last VIEW-CHANGE
}

// viewRequest is a correct peer's request, received since the last turn, for the NEW-VIEW of the given view or a later
// one.
type viewRequest struct {
	from int
	view message.View
}

// onFetchView records the first request of each peer in a turn.
func (p *newViewChecks) onFetchView(o *oracle, from int, m *message.FetchView) {
	if !o.w.hosts[from].faulty && !slices.ContainsFunc(p.asked, func(r viewRequest) bool { return r.from == from }) {
		p.asked = append(p.asked, viewRequest{from, m.View})
	}
}

// checkNewViewShown returns a violation if a correct peer asked for a NEW-VIEW and got none, or "". A replica that has
// entered a view holds its NEW-VIEW and sends it to each peer that asks, once per turn (S1).
func (p *newViewChecks) checkNewViewShown(x *received, h *host, before *core.HardState, out *core.Output) string {
	asked := p.asked
	p.asked = p.asked[:0]
	for _, r := range asked {
		if before.View == 0 || r.view > before.View || before.View != x.state.View {
			continue
		}
		if !slices.ContainsFunc(out.Send, func(s core.Outgoing) bool {
			_, ok := s.Msg.(*message.NewView)
			return ok && (s.All || int(s.To) == r.from)
		}) {
			return fmt.Sprintf("does not send the NEW-VIEW for view %d to replica %d, which asked for it (S1)", before.View, r.from)
		}
	}
	return ""
}

// checkViewEntered returns a violation if the replica enters a view below that of its commit certificate, or "" (V4).
func (p *newViewChecks) checkViewEntered(out *core.Output) string {
	for i := range out.Persist {
		switch m := out.Persist[i].Message.(type) {
		case *message.CommitCert:
			p.commitView = m.View
		case *message.NewView:
			if m.View < p.commitView {
				return fmt.Sprintf("enters view %d although it holds a commit certificate from view %d (V4)", m.View, p.commitView)
			}
		}
	}
	return ""
}

// checkNewViewSigned returns a violation if the replica signs a NEW-VIEW although it holds a commit certificate from a
// later view, or "" (V4). It would not enter that view itself, and would have to sign another NEW-VIEW.
func (p *newViewChecks) checkNewViewSigned(out *core.Output) string {
	for _, m := range out.Sign {
		if m, ok := m.(*message.NewView); ok && m.View < p.commitView {
			return fmt.Sprintf("signs a NEW-VIEW for view %d although it holds a commit certificate from view %d (V4)", m.View, p.commitView)
		}
	}
	return ""
}

// noteBodies records the payloads and headers in a message.
func (x *received) noteBodies(m message.Message) {
	switch m := m.(type) {
	case *message.Body:
		x.highestBody = max(x.highestBody, m.Header.Seq)
	case *message.PrePrepare:
		x.highestHeader = max(x.highestHeader, m.Header.Seq)
	case *message.Blocks:
		for i := range m.Blocks {
			x.highestHeader = max(x.highestHeader, m.Blocks[i].Header.Seq)
			if b := &m.Blocks[i]; b.Payload != nil {
				x.highestBody = max(x.highestBody, b.Header.Seq)
			}
		}
	}
}

// checkBaseAvailable returns a violation if the replica begins its view at a block whose payload may be lost, or "". If
// that payload has never reached it, f+1 members must report the block or a later one of the same view (V3). A member
// that has asked for a later view since counts too, because that has replaced its report.
func (x *received) checkBaseAvailable(h *host, m *message.NewView) string {
	if m.Cert == nil || m.Cert.Seq <= max(x.highestBody, h.core.Marks().Decided) {
		return ""
	}
	n := 0
	for i, r := range x.newViews.reports {
		if x.changes[i] > m.View || x.changes[i] == m.View && r.View == m.Cert.View && r.Seq >= m.Cert.Seq {
			n += x.epoch.powers[i]
		}
	}
	if n >= x.epoch.weak() {
		return ""
	}
	return fmt.Sprintf("begins view %d at %v, which it does not have and only %d members report (V3)", m.View, m.Cert.Point(), n)
}

// checkResignation returns a violation if the replica stays in a view whose primary asks for a later one, or "" (V1).
func (x *received) checkResignation(h *host) string {
	at := x.target(h)
	if p := x.epoch.primary(at); p != h.id && x.changes[p] > at {
		return fmt.Sprintf("stays in view %d although its primary asks for view %d (V1)", at, x.changes[p])
	}
	return ""
}
