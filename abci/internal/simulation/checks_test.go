package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
)

// settleTime covers the minute that a change of powers may wait, and a snapshot that waits in vain for the application.
const settleTime = 2 * time.Minute

// settle ends the faults, and waits until the cluster has recovered from them.
func (c *cluster) settle() {
	c.logf("the faults end")
	for _, m := range c.machines {
		c.links([]*machine{m}, c.network.Heal)
	}
	sent, last := map[*machine][]int{}, time.Time{}
	recovered := c.await(settleTime, func() bool {
		if time.Since(last) >= time.Second+c.rotation() {
			last = time.Now()
			for _, m := range c.machines {
				t := c.newTx(txPut, 0, 0)
				sent[m] = append(sent[m], t.ID)
				c.send(m, t)
			}
		}
		return !slices.ContainsFunc(c.machines, func(m *machine) bool { return c.trouble(m, sent[m]) != "" })
	})
	for _, m := range c.machines {
		m.trap.Store(nil)
		if !recovered && c.trouble(m, sent[m]) != "" {
			c.fail("%v has not recovered: %s\n%s", m, c.trouble(m, sent[m]), c.describe())
		}
	}
}

// trouble returns why a machine has not recovered, or "". sent are the transactions that it got after the faults.
func (c *cluster) trouble(m *machine, sent []int) string {
	p := m.serving.Load()
	switch {
	case m.id == joiner && !c.changes:
		return ""
	case p == nil:
		return "it is down"
	}
	s, members := p.node.Status(), p.replica.Members()
	c.mu.Lock()
	served := slices.ContainsFunc(sent, func(id int) bool { return c.fates[id] > 0 })
	c.mu.Unlock()
	switch {
	case s.Behind != nil:
		return s.Behind.Error()
	case !s.Next.Are(members.List()):
		return fmt.Sprintf("the voters are not the validators: %v", s.Members)
	case !served && s.Current.Power(m.key.Public()) > 0:
		return fmt.Sprintf("it commits no transaction: %v", s.Held)
	case c.keep > 0 && p.replica.Status().Room.First <= c.genesis.RootSeq()+1:
		return "its log was never compacted: " + p.replica.Status().Room.Floor
	}
	if members.Votes(joiner) {
		c.reach(reachVoter)
	}
	if !members.Votes(1) {
		c.reach(reachNoVoter)
	}
	return ""
}

func (c *cluster) describe() string {
	var all strings.Builder
	for _, m := range c.machines {
		if p := m.serving.Load(); p != nil {
			s := p.replica.Status()
			fmt.Fprintf(&all, "%v: height %d, block %d, epoch %d, %+v\n", m, p.node.Status().Height, s.Executed, p.replica.Members().Epoch(), s.Room)
			if v := p.adapter.View(); v.TakesTurns {
				fmt.Fprintf(&all, "\t%d turns, %d proposals, %d transactions in the mempool\n", v.Turns.Turn, v.Turns.Proposals, p.node.Status().Mempool)
			}
		}
	}
	return all.String()
}

// checkProgress lets the attacker work for a time in which nothing else fails. Each correct validator's transactions
// must be executed and confirmed within the bound.
func (c *cluster) checkProgress(d time.Duration) {
	if err := c.overdue(d); err != nil {
		c.fail("%v\n%s", err, c.describe())
	}
}

// bound allows for one turn of each validator. An attacker may delay its own until the timeout, which the earlier
// misses of correct validators may have doubled.
func (c *cluster) bound() time.Duration {
	prompt := 2500*time.Millisecond + (founders+1)*c.minInterval
	if c.attack != silent && c.attack != justInTime {
		return prompt
	}
	var misses uint8
	for _, v := range c.machines[0].serving.Load().adapter.View().Turns.Voters {
		if v.Key != c.machines[faulty].key.Public() {
			misses = max(misses, v.Misses)
		}
	}
	return prompt + turnTimeout<<misses
}

// overdue sends transactions for a time, and returns an error for each that misses the bound.
func (c *cluster) overdue(d time.Duration) error {
	hasBacklog := func(m *machine) bool { // the bound is for a transaction that fits into its validator's next proposal
		p := m.serving.Load()
		return m.member && (p == nil || p.node.Status().Mempool > 0)
	}
	if !c.await(settleTime, func() bool { return !slices.ContainsFunc(c.machines, hasBacklog) }) {
		c.fail("the mempools do not drain:\n%s", c.describe())
		return nil
	}
	defer c.beginAttack()()
	var clients sync.WaitGroup
	bound, end, errs := c.bound(), time.Now().Add(d), make([]error, len(c.machines))
	c.logf("each transaction must be executed within %v", bound)
	for i, m := range c.machines {
		if p := m.serving.Load(); p != nil && i != faulty {
			clients.Go(func() {
				for ; errs[i] == nil && time.Now().Before(end); time.Sleep(time.Duration(c.rand(1000)) * time.Millisecond) {
					errs[i] = p.executeWithin(bound)
				}
			})
		}
	}
	clients.Wait()
	return errors.Join(errs...)
}

func (p *process) executeWithin(bound time.Duration) error {
	ctx, cancel := context.WithTimeout(p.c.ctx, bound)
	defer cancel()
	sent, err := p.node.Broadcast(ctx, p.c.newTx(txPut, 0, 0).bytes())
	if err == nil {
		_, err = sent.Wait(ctx)
	}
	if err == nil || errors.Is(err, mempool.ErrNotValidator) {
		return nil
	}
	return fmt.Errorf("%v has not executed a transaction within %v: %w", p, bound, err)
}

// checkTransactions compares what clients were told with the state of each application. That state must go beyond all
// proposals that were in flight when the clients were told.
func (c *cluster) checkTransactions(fates map[int]int64) {
	highest := int64(0)
	for _, m := range c.machines {
		highest = max(highest, m.app.committed().Height)
	}
	if !c.await(settleTime, func() bool {
		return !slices.ContainsFunc(c.machines, func(m *machine) bool { return m.member && m.app.committed().Height < highest })
	}) {
		c.fail("not all replicas reach height %d:\n%s", highest, c.describe())
	}
	for _, m := range c.machines {
		heights := map[int]int64{}
		for _, e := range m.app.committed().Executed {
			id, height := int(e[0]), e[1]
			if id != 0 && heights[id] != 0 {
				c.fail("%v has executed transaction %d at the heights %d and %d", m, id, heights[id], height)
			}
			heights[id] = height
		}
		for id, told := range fates {
			if m.member && heights[id] != told {
				c.fail("%v has transaction %d at height %d, but its client was told %d (0 means never)", m, id, heights[id], told)
			}
		}
	}
}
