package harness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Replace starts the next spare, makes it a member in place of old, and kills old, which need not be
// running. It returns the spare's id. If ctx has no deadline, the members have a minute to get ready for each step.
func (c *Cluster) Replace(ctx context.Context, old int) (int, error) {
	c.replacing.Lock()
	defer c.replacing.Unlock()
	id := c.spare
	if id == len(c.hosts) {
		return 0, fmt.Errorf("replace replica %d: no spare is left", old)
	}
	known, err := setup.ReadCluster(c.Genesis())
	if err != nil {
		return 0, err
	}
	p := plan.New(known.Epochs)
	if err := p.Replace(message.ReplicaID(old), message.Member{ID: message.ReplicaID(id), Key: c.keys[id].Public(), Address: c.hosts[id].Public}); err != nil {
		return 0, err
	}
	steps, err := p.Steps()
	if err != nil {
		return 0, err
	}
	plan.Bind(steps, false)
	operator, err := twothirds.Dial(c.Genesis(), client.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return 0, err
	}
	defer operator.Close()
	c.spare++
	for i, s := range steps {
		c.hosts[old].leaving.Store(i == len(steps)-1)
		if err = c.change(ctx, operator, known, s); err == nil && i == 0 {
			err = errors.Join(c.each("Install", installation{Files: c.epochs(id)}, id), c.StartNew(id, false))
		}
		if err != nil {
			return id, fmt.Errorf("replace replica %d by %d, step %d: %w", old, id, i+1, err)
		}
	}
	return id, c.Kill(old)
}

// change signs a step with all voters' keys, submits it as soon as the members are ready, and saves the new epoch.
func (c *Cluster) change(ctx context.Context, operator *client.Client, known *setup.Cluster, s plan.Step) error {
	for _, m := range s.Before.List() {
		if m.Power == 0 {
			continue
		}
		if err := s.Change.Sign(known.Epochs.Cluster(), m.ID, c.keys[m.ID]); err != nil {
			return err
		}
	}
	ctx, cancel := bound(ctx)
	defer cancel()
	err := await(ctx, func() (bool, error) {
		err := operator.Reconfigure(ctx, s.Change, false)
		return !errors.Is(err, client.ErrNotReady) && ctx.Err() == nil || err == nil, err
	})
	if err != nil {
		return err
	}
	certs, err := operator.Epochs(ctx)
	if err = errors.Join(err, known.Learn(certs)); err == nil {
		_, err = known.Save()
	}
	return err
}

// epochs returns the epochs.toml from which a replica without a log learns the members, if these have changed.
func (c *Cluster) epochs(id int) []file {
	data, err := os.ReadFile(filepath.Join(c.space.dir, "epochs.toml"))
	if err != nil {
		return nil
	}
	return []file{{fmt.Sprintf("replica%d/epochs.toml", id), 0o600, data}}
}
