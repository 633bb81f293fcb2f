package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// replaceLimit is the time allowed for a replacement, most of which the new member needs to catch up.
const replaceLimit = 2 * time.Minute

// CanReplace implements benchmarks.Replacing.
func (c *Cluster) CanReplace() error {
	switch {
	case c.places != nil || c.cfg.Delay > 0:
		return errors.New("links are emulated only between the first members; remove --regions, --bandwidth and --delay")
	case c.cfg.Log == "recent":
		return errors.New("a new member needs the old blocks; use --log wal or --log memory")
	}
	return nil
}

// Replace implements benchmarks.Replacing. The new member joins as an observer, takes over the power once it has caught
// up, and the old one is then removed (spec G2, G14).
func (c *Cluster) Replace(i int) error {
	if err := c.CanReplace(); err != nil {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), replaceLimit)
	defer cancel()
	dialled, err := c.Dial(ctx, -1)
	if err != nil {
		return err
	}
	defer dialled.Close()
	operator := dialled.(caller).Client
	history, err := c.history(ctx, operator)
	if err != nil {
		return err
	}
	p := plan.New(history)
	added, err := c.addSlot()
	if err == nil {
		err = p.Replace(message.ReplicaID(i), added)
	}
	if err != nil {
		return err
	}
	steps, err := p.Steps()
	plan.Bind(steps, false)
	for k := 0; k < len(steps) && err == nil; k++ {
		if err = c.change(ctx, operator, history.Cluster(), steps[k]); err == nil && k == 0 {
			err = c.join(ctx, operator, int(added.ID))
		}
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.alive(i) // a member that has left stops by itself
	if c.slots[i].member == nil {
		return errSilent
	}
	if err := c.end(i); !errors.Is(err, pbft.ErrRemoved) {
		return err
	}
	return nil
}

func (c *Cluster) history(ctx context.Context, operator *client.Client) (*message.Epochs, error) {
	certs, err := operator.Epochs(ctx)
	if err != nil {
		return nil, err
	}
	genesis := c.cfg.genesis()
	return genesis.Epochs(crypto.Ed25519{}, certs)
}

// addSlot chooses the id and the address of a new member.
func (c *Cluster) addSlot() (message.Member, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := message.Member{ID: message.ReplicaID(len(c.slots)), Key: keyOf("replica", len(c.slots)).Public()}
	if c.network == nil {
		l, err := listen("")
		if err != nil {
			return m, err
		}
		defer l.Close()
		m.Address = l.Addr().String()
	}
	c.slots, c.addrs = append(c.slots, slot{}), append(c.addrs, m.Address)
	return m, nil
}

// join starts a member that has been added.
func (c *Cluster) join(ctx context.Context, operator *client.Client, i int) error {
	certs, err := operator.Epochs(ctx)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return errSilent
	}
	return c.begin(spec{Config: c.cfg, Self: i, Epochs: message.AppendEpochCerts(nil, certs...)})
}

// change signs a change with all voters' keys, and submits it as soon as the members are ready.
func (c *Cluster) change(ctx context.Context, operator *client.Client, cluster message.Digest, s plan.Step) error {
	for _, m := range s.Before.List() {
		if m.Power == 0 {
			continue
		}
		if err := s.Change.Sign(cluster, m.ID, keyOf("replica", int(m.ID))); err != nil {
			return err
		}
	}
	var notReady error
	err := until(ctx, func() (bool, error) {
		err := operator.Reconfigure(ctx, s.Change, false)
		if !errors.Is(err, client.ErrNotReady) {
			return true, err
		}
		notReady = err
		c.reports(ctx) // restarts a new member that has downloaded a snapshot
		return false, nil
	})
	if err != nil && notReady != nil {
		return fmt.Errorf("epoch %d did not begin within %v; reduce the load, so that the new member can catch up: %w", s.After.Epoch(), replaceLimit, notReady)
	}
	return err
}
