package simulation

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// patience is how long a client waits.
const patience = 10 * time.Second

// spawn runs a client in the background.
func (c *cluster) spawn(f func(context.Context)) {
	c.workers.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, patience)
		defer cancel()
		f(ctx)
	})
}

func (c *cluster) newTx(kind string, n, m int64) tx {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.txs++
	return tx{kind, c.txs, n, m}
}

// send sends a transaction to a replica in the background, and records what the client is told.
func (c *cluster) send(m *machine, t tx) {
	p := m.serving.Load()
	if p == nil {
		return
	}
	c.spawn(func(ctx context.Context) {
		_, _ = p.node.Query(ctx, &abci.RequestQuery{}) // the grammar says when it may come
		var executed *mempool.Executed
		sent, err := p.node.Broadcast(ctx, t.bytes())
		if err == nil {
			executed, err = sent.Wait(ctx)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		switch {
		case errors.Is(err, mempool.ErrUnknown):
			c.reached[reachUnknown]++
		case executed != nil:
			c.fates[t.ID] = executed.Height
		default:
			c.fates[t.ID] = 0
			if errors.Is(err, mempool.ErrDropped) {
				c.reached[reachDropped]++
			}
		}
	})
}

// rotation is about the time in which each validator gets a turn. Clients slow down by as much, because each rejection
// takes a turn, and the mempools would otherwise grow without bound.
func (c *cluster) rotation() time.Duration { return 50*c.latency + founders*c.minInterval }

// load sends transactions until stop is closed. The faulty machine also misbehaves.
func (c *cluster) load(stop <-chan struct{}) {
	rng := rand.New(rand.NewPCG(c.seed, 3))
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rng.IntN(500))*time.Millisecond + c.rotation()):
		}
		for range 1 + rng.IntN(3) {
			m := pick(rng, c.machines...)
			kind, n := pick(rng, txPut, txPut, txPut, txPut, txPut, txLarge, txFail, txRefused, txExpires, txPoison, txFickle, txFickle, txBytes), int64(0)
			if p := m.serving.Load(); kind == txExpires && p != nil {
				n = p.node.Status().Height
			} else if kind == txBytes {
				n = types.MaxOverheadForBlock + types.MaxHeaderBytes + types.MaxCommitBytes(founders+1) + pick[int64](rng, 60, 1<<20)
			}
			c.send(m, c.newTx(kind, n, 0))
		}
		if rng.IntN(3) == 0 {
			c.misbehave(rng, pick(rng, c.machines[faulty], c.machines[faulty], c.machines[joiner]))
		}
	}
}

// misbehave has a member submit an operation that its mempool would not make.
func (c *cluster) misbehave(rng *rand.Rand, m *machine) {
	p := m.serving.Load()
	if p == nil {
		return
	}
	unprepared := c.newTx(txRefused, 0, 0).bytes()
	op := pick(rng,
		[]byte("P\x00\x09cut"), []byte("no proposal"),
		chain.Proposal{Txs: [][]byte{append(unprepared, bytes.Repeat([]byte{' '}, opBytes/2)...)}}.Encode(),
		chain.Proposal{Txs: [][]byte{c.newTx(txPoison, 0, 0).bytes()}}.Encode(),
		chain.Proposal{Txs: [][]byte{unprepared, nil, {0xff}}}.Encode(),
		chain.Proposal{Only: 2, Txs: [][]byte{unprepared}}.Encode(),
		chain.Signature(bytes.Repeat([]byte{byte(rng.Uint32())}, message.SignatureSize)),
	)
	if v := p.adapter.View(); v.TakesTurns && rng.IntN(4) > 0 {
		op = turns.Split(turns.Label{Turn: v.Turns.Turn}, op, opBytes)[0]
	}
	c.spawn(func(ctx context.Context) { _, _ = p.replica.Submit(ctx, op) }) // the other replicas judge it
}

// faults are what a run chooses from. Each acts on a random member, and they overlap.
var faults = []func(*cluster, *machine){
	crashAtPoint, crashAtPoint, crashAtPoint, crashAtPoint, failSync, outage, outage, partition, deleteData, deleteData, deleteJournal,
}

// arm sets a trap that crashes the machine, or sometimes all machines.
func (c *cluster) arm(m *machine, where string, within int) {
	t := &trap{where: where, victims: pick(c.plan, []*machine{m}, []*machine{m}, c.machines)}
	t.n.Store(int64(1 + c.plan.IntN(within)))
	m.trap.Store(t)
}

// armRecovery sets a trap for a machine's next start, in most cases.
func (c *cluster) armRecovery(m *machine) {
	if where := pick(c.plan, "", inRestore, inRestore, inReplay); where != "" {
		c.arm(m, where, 24)
	}
}

func crashAtPoint(c *cluster, m *machine) { c.arm(m, pick(c.plan, points...), 3) }

var syncPoints = []string{"before heights sync", "before blocks sync", "before log sync"}

// failSync fails the next sync of one log. If the application's data is deleted first, that may be one of Restore.
func failSync(c *cluster, m *machine) {
	if c.plan.IntN(3) == 0 {
		deleteData(c, m)
	}
	t := &trap{where: pick(c.plan, syncPoints...)}
	t.n.Store(1)
	m.trap.Store(t)
}

func (c *cluster) duration(most time.Duration) time.Duration {
	return time.Duration(c.plan.Int64N(int64(most)))
}

// outage may last until the other replicas have compacted their logs.
func outage(c *cluster, m *machine) {
	m.down(c.duration(10 * time.Second))
	c.armRecovery(m)
}

func partition(c *cluster, m *machine) {
	side, d := []*machine{m, pick(c.plan, m, m, c.machines[0])}, c.duration(8*time.Second)
	c.note(m, reachPartition)
	c.links(side, c.network.Cut)
	c.spawn(func(context.Context) {
		time.Sleep(d)
		c.links(side, c.network.Heal)
	})
	c.armRecovery(m)
}

// links calls f for the links between some machines and all others.
func (c *cluster) links(side []*machine, f func(a, b message.PublicKey)) {
	for _, a := range side {
		for _, b := range c.machines {
			if !slices.Contains(side, b) {
				f(a.key.Public(), b.key.Public())
			}
		}
	}
}

func deleteData(c *cluster, m *machine) {
	m.down(c.duration(pick(c.plan, time.Second, 8*time.Second)))
	c.note(m, reachDeleted)
	m.emptyApplication()
	c.armRecovery(m)
}

func deleteJournal(c *cluster, m *machine) {
	m.down(0)
	c.logf("%v: its journal is deleted", m)
	m.journal, m.damaged = journal.Memory{}, true
}

// changeValidators makes the joiner a validator, removes a founder or changes a power.
func (c *cluster) changeValidators() {
	update := pick(c.plan, [2]int64{joiner, power}, [2]int64{joiner, power}, [2]int64{1, 0}, [2]int64{0, power + 2})
	c.logf("machine %d is to get the power %d", update[0], update[1])
	c.send(pick(c.plan, c.machines[:founders]...), c.newTx(txPower, update[0], update[1]))
}

// addObserver has the operator add the joiner to the members, and start it. It tries until the run ends.
func (c *cluster) addObserver() {
	for ; c.ctx.Err() == nil; time.Sleep(time.Second) {
		p := c.machines[0].serving.Load()
		if p == nil {
			continue
		}
		members := p.replica.Members()
		if members.Index(joiner) >= 0 {
			return
		}
		change := &message.Change{From: members.Digest(), To: append(members.List(), message.Member{ID: joiner, Key: c.machines[joiner].key.Public()})}
		cluster, _, err := c.genesis.Cluster()
		for _, m := range c.machines[:founders] {
			err = errors.Join(err, change.Sign(cluster, message.ReplicaID(m.id), m.key))
		}
		if err != nil {
			panic(err)
		}
		ctx, cancel := context.WithTimeout(c.ctx, patience)
		c.logf("adding the observer: %v", c.reconfigure(ctx, 200, p.replica, change))
		cancel()
	}
}

// admitJoiner gives the joiner the certificates for its first start, once it is a member.
func (c *cluster) admitJoiner() {
	if m, p := c.machines[joiner], c.machines[0].serving.Load(); !m.member && p != nil && p.replica.Members().Index(joiner) >= 0 {
		m.member, m.epochs = true, p.replica.Epochs()
		c.note(m, reachJoined)
	}
}
