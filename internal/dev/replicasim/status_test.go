package replicasim

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/overview"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// addStatus lets the operator ask for the status during some schedules, and check it at their end.
func (g *generator) addStatus(actions []action) []action {
	if !g.percent(20) {
		return actions
	}
	return append(slices.Insert(actions, g.IntN(len(actions)), action{Do: "status"}), action{Do: "check-status"})
}

// askStatus asks the members for their health in the background, as an operator who knows a history does (spec S4).
func (c *cluster) askStatus(history *message.Epochs) *atomic.Pointer[overview.Overview] {
	known := &setup.Cluster{Genesis: c.genesis, Epochs: history, Members: c.addresses(history)}
	c.strangers++
	key, result := c.key(firstStrangerKey+c.strangers).Public(), new(atomic.Pointer[overview.Overview])
	dial := func(cfg transport.Config) (setup.Endpoint, error) {
		cfg.Override = c.overrideOf
		return c.network.JoinClient(key, cfg)
	}
	c.clients.workers.Go(func() {
		view, err := overview.Ask(c.ctx, known, dial, time.Second)
		if err != nil && c.ctx.Err() == nil {
			c.fail("status", "%v", err)
		}
		result.Store(view)
		c.signal()
	})
	return result
}

// status asks for the status while the next actions are performed.
func status(c *cluster, _ action) bool {
	c.askStatus(c.history)
	return true
}

// checkStatus settles a cluster of correct members. The status must then show each in its role and with its
// problems, and the true margin. The operator knows only the genesis if a founder is still a member.
func checkStatus(c *cluster, a action) bool {
	if len(c.config.Byzantine) > 0 || settle(c, a) && c.failed() {
		return false
	}
	history := c.history
	if c.count(func(n *node) bool { return n.id < c.config.Replicas }) > 0 {
		history = history.Through(0)
	}
	var view *overview.Overview
	for range 10 {
		result := c.askStatus(history)
		if c.await(time.Minute, func() bool { view = result.Load(); return view != nil }) && c.describedBy(view) {
			return true
		}
		c.pass(time.Second)
	}
	c.fail("status", "the status is %s, but:\n%s", jsonLine(view), c.describe())
	return true
}

func (c *cluster) describedBy(view *overview.Overview) bool {
	members := c.history.Members()
	margin := -int64(members.Quorums().Quorum())
	if view.Epoch != members.Epoch() {
		return false
	}
	for i, m := range members.List() {
		role, state, p := "voter", overview.State("healthy"), c.machine(m.Key).running()
		switch {
		case p == nil:
			return false
		case p.replica.Status().Learner != "":
			role, state = "learner", "not-voting"
		case m.Power == 0:
			role = "observer"
		default:
			margin += int64(m.Power)
		}
		kinds, degraded := c.problemsOf(p)
		if degraded && state == "healthy" {
			state = "degraded"
		}
		if got := view.Members[i]; got.Role != role || got.State != state || !slices.Equal(got.Report.Problems, kinds) {
			return false
		}
		if view.Members[i].Report.Mute != (p.replica.Health().Voting != nil) {
			return false
		}
	}
	return view.Margin == margin
}

// problemsOf returns the kinds of a replica's problems, and whether one of them is its own and has a cause in the
// schedule (spec S6).
func (c *cluster) problemsOf(p *process) (kinds []string, degraded bool) {
	caused := map[string]bool{"snapshots": c.config.Lossy || len(c.config.Wrong) > 0, "migration": c.config.App == appStore, "override": p.node.alone}
	for _, problem := range p.replica.Status().Problems {
		kinds = append(kinds, problem.Kind)
		planted := problem.Kind == "panic" && !isUnplannedPanic(problem)
		degraded = degraded || caused[problem.Kind] || planted
	}
	return kinds, degraded
}
