package chain

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/abci/internal/turns"
)

// View is the chain as the application has committed it. It must not be modified.
type View struct {
	State

	// Ready says that InitChain has run and that recovery has ended.
	Ready bool
	// MaxTxBytes bounds the sum of Size over the transactions of the next height.
	MaxTxBytes int64
	// Outdated is closed once there is a newer view.
	Outdated chan struct{}

	// TakesTurns is false on a chain whose genesis does not select turns, until its application version switches. The
	// fields below are zero until then.
	TakesTurns bool
	Turns      *turns.Schedule
	Report     turns.Report // has the fields that describe the state, if there is one
	Own        Own
}

// View returns the chain after the last Commit.
func (m *Machine) View() *View { return m.view.Load() }

// Confirmed returns the last view whose state a quorum has confirmed, which is what clients may see. Its schedule is
// not kept up to date. A chain that takes no turns has no confirmations, and all its views count.
func (m *Machine) Confirmed() *View { return m.confirmed.Load() }

// publish replaces the views.
func (m *Machine) publish() {
	v := m.stateView()
	if m.turns != nil {
		v.TakesTurns, v.Turns, v.Own = true, m.turns.Copy(), m.own
		if m.state.Initialized() {
			v.Report = turns.Report{Proposals: m.turns.Proposals, State: m.stateDigest(), Generation: m.generation}
		}
	}
	replace(&m.view, v)
	if old := m.Confirmed(); m.turns == nil || (v.Report != old.Report || v.Ready != old.Ready) && m.turns.Confirms(v.Report.State) {
		replace(&m.confirmed, v)
	}
}

// publishState shows a new height to the mempool. The schedule follows after the block, when the mempool has removed
// the height's transactions and knows whether to claim another turn.
func (m *Machine) publishState() {
	if m.turns == nil {
		m.publish()
		return
	}
	v, old := m.stateView(), m.View()
	v.TakesTurns, v.Turns, v.Report, v.Own = old.TakesTurns, old.Turns, old.Report, old.Own
	replace(&m.view, v)
}

func (m *Machine) stateView() View {
	_, last := m.cfg.Journal.Range()
	return View{State: m.state, Ready: m.caughtUp && m.state.Height >= last, MaxTxBytes: m.maxTxBytes()}
}

func replace(p *atomic.Pointer[View], v View) {
	v.Outdated = make(chan struct{})
	if old := p.Swap(&v); old != nil {
		close(old.Outdated)
	}
}
