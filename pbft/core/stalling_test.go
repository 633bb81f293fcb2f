package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// orderAhead has primary 0 order an opening of a new client every 50 ms, while the backups execute one block behind.
func (s *script) orderAhead(t *testing.T, blocks int) {
	for range blocks {
		s.loads++
		s.play(t, fmt.Sprintf("submit 0 invented%d", s.loads), "run in=50ms")
		for _, h := range s.hosts[1:] {
			for len(h.run) > 1 {
				h.core.Executed(h.now, h.apply(&h.run[0]))
				h.run = h.run[1:]
			}
		}
	}
}

// Spec T8: an opening is always decided and not executed. A primary that omits a request which depends on others still
// loses its view after its term.
func TestUnexecutedOpeningsExtendNoTerm(t *testing.T) {
	for name, submit := range map[string]func(*script){
		"change": func(s *script) { s.play(t, "change 1,2,3 1,1,1,1,0") },
		"tick":   func(s *script) { s.submitTick(1, 1, 2, 3) },
	} {
		s := play(t, "new n=4 level=1 interval=64 byz=0 term=2s overstay=0", "epochs spare=1", "run in=1s", "busy 1,2,3", "mute *->0 REQUESTS")
		submit(s)

		s.orderAhead(t, 64)

		require.EqualValues(t, 1, s.hosts[1].core.Status().View, name)
	}
}

// Spec T3: view 1 decides a block, but not the request that replica 2 held on entering it. The view has failed.
func TestViewThatOmitsARequestIsNoProgress(t *testing.T) {
	for request, failed := range map[string]int{"omitted": 1, "served": 0} {
		s := play(t, "new n=4 byz=0,3", "mute *->* REQUESTS", "submit 2 "+request, "byz 0 VIEW-CHANGE view=1", "byz 3 VIEW-CHANGE view=1", "run")
		s.play(t, "submit 1 served", "run", "expect 2 view=1! decided=1!", "mute *->* NEW-VIEW")

		s.play(t, "byz 0 VIEW-CHANGE view=2", "byz 3 VIEW-CHANGE view=2", "run")

		require.Equal(t, failed, s.hosts[2].core.FailedPrimaries(), request)
	}
}

// Spec G5: requests wait for the primary's links. It proposes as many as its limit allows and fills the rest of the
// window, so that slow links do not cost it the view.
func TestBusyPrimaryFillsTheWindow(t *testing.T) {
	s := play(t, "new n=4 level=1 interval=16 window=8 bytes=1", "epochs spare=1", "run in=1s", "change 0 1,1,1,1,0", "turn 0", "busy 0", "run")

	s.play(t, "busy 0", "execute 0", "submit 0 a b c", "turn 0")

	s.play(t, "expect 0 decided=1! tip=9!")
}

// Spec T9: each view ends sooner than half of replica 2's timeout. It still broadcasts its request, so that the others
// hold it too when they enter the next view.
func TestRequestSpreadsAcrossShortViews(t *testing.T) {
	s := play(t, "new n=4 byz=0,3 floor=8s cap=8s", "mute *->* REQUESTS", "submit 2 x", "run in=3s")

	s.play(t, "byz 0 VIEW-CHANGE view=1", "byz 3 VIEW-CHANGE view=1", "run in=1100ms", "expect 2 view=1!")

	require.True(t, slices.ContainsFunc(s.hosts[2].sent, func(o core.Outgoing) bool {
		m, ok := o.Msg.(*message.Requests)
		return ok && o.All && m.Overdue
	}))
}
