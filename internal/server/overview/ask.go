// Package overview implements "twothirds status": it asks all members about their health, and derives the health of the
// cluster (spec S4).
package overview

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// pause is the time between two rounds of questions. It is how far a replica may be behind without lagging.
const pause = time.Second

// Observation is what was learned about one replica.
type Observation struct {
	Health  *message.Health // its answer in the last round, or nil
	Earlier *message.Health // its answer in the round before, or nil

	Connected   bool
	LinkErr     error          // why the last attempt to connect has failed
	Cluster     message.Digest // the id of its cluster; zero if it has not told it
	KnowsEpochs bool           // it has answered FETCH-EPOCH
	Again       uint64         // its recovery generation, from that answer
}

// asker is a running Ask.
type asker struct {
	cluster  *setup.Cluster
	links    *setup.Links
	replicas map[transport.Peer]string // also former members, which may be the only ones to know the next epoch
	seen     map[transport.Peer]*Observation
	late     map[transport.Peer]bool // replicas that have let a round time out; no later round waits for them
	nonce    uint64
}

// Ask connects to the members and judges their answers. It extends the cluster's history by the changes of members that
// they prove. It asks a second time, after a pause, unless all are idle at the same block and healthy, and a third time
// if that meets a new view change. Each round waits at most for timeout in each epoch.
func Ask(ctx context.Context, cluster *setup.Cluster, dial setup.Dialer, timeout time.Duration) (_ *Overview, err error) {
	a := &asker{cluster: cluster, replicas: maps.Clone(cluster.Members), seen: map[transport.Peer]*Observation{}, late: map[transport.Peer]bool{}}
	if a.links, err = dial.Connect(cluster.Members); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, a.links.Close()) }()
	if err := a.round(ctx, timeout); err != nil {
		return nil, err
	}
	if first := Judge(cluster, a.seen); a.suffices(first) {
		return first, nil
	}
	err = a.repeat(ctx, timeout)
	if err == nil && a.metViewChange() {
		err = a.repeat(ctx, timeout)
	}
	if err != nil {
		return nil, err
	}
	return Judge(cluster, a.seen), nil
}

// repeat runs another round after a pause.
func (a *asker) repeat(ctx context.Context, timeout time.Duration) error {
	for _, o := range a.seen {
		o.Earlier = o.Health
	}
	if err := a.listen(ctx, pause, func() bool { return false }); err != nil {
		return err
	}
	return a.round(ctx, timeout)
}

// metViewChange reports whether the last round has found an unfinished view change that began after the round before. A
// healthy cluster has one at the end of each term (spec T8).
func (a *asker) metViewChange() bool {
	views, began := map[message.View]bool{}, false
	for key := range a.cluster.Members {
		if o := a.of(key); o.Health != nil && o.Earlier != nil {
			views[o.Health.View], views[o.Health.Target] = true, true
			began = began || o.Health.Target != o.Earlier.Target
		}
	}
	return began && len(views) > 1
}

// suffices reports whether a second round would add nothing to the first.
func (a *asker) suffices(first *Overview) bool {
	blocks, idle := map[message.Seq]bool{}, true
	for key := range a.cluster.Members {
		if h := a.of(key).Health; h != nil {
			blocks[h.Executed], idle = true, idle && core.Condition(h.Condition) == core.Idle
		}
	}
	return len(blocks) == 0 || len(blocks) == 1 && idle && first.Verdict == Healthy
}

// round asks all replicas and waits for their answers.
func (a *asker) round(ctx context.Context, timeout time.Duration) error {
	for {
		epoch := a.cluster.Epochs.Epoch()
		moved := func() bool { return a.cluster.Epochs.Epoch() != epoch }
		maps.Copy(a.replicas, a.cluster.Members)
		if err := a.links.SetMembers(maps.Clone(a.replicas)); err != nil {
			return err
		}
		a.nonce++
		for key := range a.replicas {
			a.of(key).Health = nil
			a.question(key)
		}
		if err := a.listen(ctx, timeout, func() bool { return moved() || len(a.awaited()) == 0 }); err != nil {
			return err
		}
		if !moved() {
			maps.Copy(a.late, a.awaited())
			return nil
		}
	}
}

// question asks one replica. The HELLO names no cluster, so the replica answers it with the id of its own. The answers
// come in the same order, so HEALTH is the last.
func (a *asker) question(key transport.Peer) {
	a.links.Tell(key, &message.FetchEpoch{Epoch: a.cluster.Epochs.Epoch()}, &message.Hello{},
		&message.FetchHealth{Nonce: a.nonce, Problems: true, Mute: true, Waits: true})
}

// awaited notes the state of the links, and returns the replicas whose answer may still come.
func (a *asker) awaited() map[transport.Peer]bool {
	awaited := map[transport.Peer]bool{}
	for key := range a.replicas {
		o := a.of(key)
		link, _ := a.links.Link(key)
		o.Connected = link.Connected
		o.LinkErr = cmp.Or(addrbook.Blame(&link), link.LastErr)
		_, member := a.cluster.Members[key]
		failed := !o.Connected && o.LinkErr != nil
		if (member || o.KnowsEpochs) && o.Health == nil && !failed && !a.late[key] {
			awaited[key] = true
		}
	}
	return awaited
}

// listen handles messages until done returns true or the limit has passed.
func (a *asker) listen(ctx context.Context, limit time.Duration, done func() bool) error {
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for bounded.Err() == nil && !done() {
		select {
		case r := <-a.links.Inbox:
			a.handle(r.From, r.Message)
		case <-a.links.Changed():
		case <-bounded.Done():
		}
	}
	return ctx.Err()
}

func (a *asker) handle(from transport.Peer, m message.Message) {
	o := a.of(from)
	switch m := m.(type) {
	case nil:
		a.question(from)
	case *message.Hello:
		o.Cluster = m.Cluster
	case *message.EpochStatus:
		o.KnowsEpochs = true
		if m.Answer { // the announcement of an epoch has no generation
			o.Again = m.Again
		}
		_, _ = a.cluster.Follow(m) // an invalid certificate changes nothing, and the next round asks for more
	case *message.Health:
		if m.Nonce == a.nonce && o.Health == nil {
			o.Health = m
		}
	}
}

func (a *asker) of(key transport.Peer) *Observation {
	if a.seen[key] == nil {
		a.seen[key] = new(Observation)
	}
	return a.seen[key]
}
