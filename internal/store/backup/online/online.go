// Package online downloads a backup from a running cluster (spec K3). It trusts no replica: a quorum's read points say
// how far the backup must reach, and the backup's Writer verifies every answer.
//
// One goroutine does the work and has one query outstanding (peers.go), so memory does not depend on the backup's size.
// A download that fails counts against the members whose offer it followed (sources.go).
package online

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/transport"
)

// ErrDenied means that too many replicas refuse the key.
var ErrDenied = errors.New("the key is not authorized for backups; ask the operators to add it to backup_keys in node.toml")

// errUnavailable means that no replica has served a part.
var errUnavailable = errors.New("no replica serves it")

// Output is where a backup goes. Reset discards what has been written.
type Output interface {
	io.Writer
	Reset() error
}

// Config says what to save.
type Config struct {
	Genesis *message.Genesis
	Epochs  *message.Epochs // as far as they are known
	// Connect makes a client's endpoint with links to the members of the newest known epoch. Save closes it.
	Connect func(transport.Handler) (transport.Endpoint, error)
	// Strict refuses a snapshot that only a past epoch has certified, even if the current voters offer it.
	Strict bool
	// Trust is the root of a snapshot that is used although no checkpoint certificate confirms it, or zero (spec C7).
	Trust message.Digest
	// Timeout is how long the download may make no progress.
	Timeout time.Duration
	// After makes timers that follow clock.System, as time.After does. It must not be nil.
	After func(time.Duration) <-chan time.Time
	// Progress gets a line for a status display. It must not be nil.
	Progress func(format string, args ...any)
	// Warn gets a line for each member that refuses the key although the backup has succeeded. It may be nil.
	Warn func(format string, args ...any)
}

// Save writes a backup that has every operation which was acknowledged before the call.
func Save(ctx context.Context, out Output, cfg Config) (backup.Summary, error) {
	c, err := connect(cfg)
	if err != nil {
		return backup.Summary{}, err
	}
	defer c.close()
	for !c.hasTarget {
		cfg.Progress("waiting for a quorum")
		if _, err := c.await(ctx, nil, pause); err != nil {
			return backup.Summary{}, err
		}
	}
	var failure error
	for {
		from := c.choose()
		if from == nil {
			if c.overdue() {
				return backup.Summary{}, cmp.Or(failure, c.noOffer())
			}
			if _, err := c.await(ctx, nil, pollEvery); err != nil {
				return backup.Summary{}, err
			}
			continue
		}
		s, err := c.download(ctx, out, from)
		if err == nil && cfg.Warn != nil {
			c.warnOfRefusals(ctx)
		}
		if !errors.Is(err, errUnavailable) {
			return s, err
		}
		c.blame(from, s.Last.Seq)
		failure = fmt.Errorf("%w, and no other offer is left; increase keep in node.toml, or save from directories", err)
		if e, ok := errors.AsType[unconfirmed](err); ok {
			failure = fmt.Errorf("no offer is left: %w", e)
		}
		c.supplier, c.progressed = nil, c.clock.Now()
		if err := out.Reset(); err != nil {
			return s, err
		}
	}
}

// warnOfRefusals names the members that a later backup cannot count on. A small backup can be complete before the last
// member has answered, so that one gets a moment, unless it is unreachable.
func (c *cluster) warnOfRefusals(ctx context.Context) {
	awaited := func(p *peer) bool {
		l := c.link(p.Key)
		return p.report == nil && (l.Connected || l.LastErr == nil)
	}
	end := c.clock.Now().Add(patienceMin)
	for slices.ContainsFunc(c.peers, awaited) && c.clock.Now().Before(end) {
		if _, err := c.await(ctx, nil, pause); err != nil {
			break
		}
	}
	for _, p := range c.peers {
		if c.code(p) == message.BackupDenied {
			c.Warn("replica %d refuses this key, so a backup may fail while another member is down; "+
				"ask its operator to add the key to backup_keys in node.toml, and to reload the replica", p.ID)
		}
	}
}

func (c *cluster) noOffer() error {
	other := "save from directories"
	if c.Strict && c.door.Members().Epoch() > 0 {
		other = "pass --trust-retired-keys to take one that an earlier epoch has certified"
	}
	return fmt.Errorf("for %v, no member has offered its whole log or a snapshot that the voters of epoch %d vouch for: %s; "+
		"try again when they have certified a snapshot, or %s", c.Timeout, c.door.Members().Epoch(), c.describe(), other)
}

func (c *cluster) download(ctx context.Context, out io.Writer, from *offer) (backup.Summary, error) {
	w, err := backup.NewWriter(out, c.Genesis)
	if err != nil {
		return backup.Summary{}, err
	}
	switch err = w.Epochs(c.door.Epochs()); {
	case err != nil:
	case from.Seq > 0:
		err = c.downloadSnapshot(ctx, w, from.Seq, from.Root, func(m *snapshot.Manifest) error {
			if !from.shared && c.outdated(m.Again) { // a faulty replica may offer it (spec C6)
				return errUnavailable
			}
			if err := c.confirm(ctx, &from.SnapshotCert, m); err != nil {
				return err
			}
			return w.Snapshot(&from.SnapshotCert, m)
		})
	case c.Genesis.Origin != nil: // a restored cluster begins with an earlier backup (spec K8)
		err = c.downloadSnapshot(ctx, w, c.Genesis.Origin.Block, c.Genesis.Origin.Backup, w.Origin)
	}
	// Only the root shows that the blocks of past epochs are true (spec K10).
	for err == nil && w.Summary().Last.Seq < max(c.target, c.door.Epochs().Root().Seq) {
		err = c.downloadBlocks(ctx, w)
	}
	if err == nil {
		err = w.Close()
	}
	return w.Summary(), err
}

// downloadSnapshot gives the manifest of a snapshot to begin, and copies its chunks.
func (c *cluster) downloadSnapshot(ctx context.Context, w *backup.Writer, seq message.Seq, root message.Digest, begin func(*snapshot.Manifest) error) error {
	part := func(i int, take func([]byte) error) error {
		return c.insist(ctx, &message.FetchState{Seq: seq, Root: root, Part: uint32(i)}, func(answer message.Message) error {
			if m, ok := answer.(*message.State); ok {
				return take(m.Data)
			}
			return backup.ErrInvalid
		})
	}
	var m *snapshot.Manifest
	err := part(0, func(data []byte) (err error) {
		if m, err = snapshot.ParseManifest(data); err != nil || m.Root() != root {
			return backup.ErrInvalid
		}
		return nil
	})
	if err == nil {
		err = begin(m)
	}
	if errors.Is(err, backup.ErrInvalid) { // no other copy of this manifest is better
		err = errUnavailable
	}
	for i := 0; err == nil && i < len(m.Chunks); i++ {
		c.Progress("saving the snapshot of block %d: %d of %d MiB", seq, i, len(m.Chunks))
		err = part(i+1, w.Chunk)
	}
	if errors.Is(err, errUnavailable) {
		err = fmt.Errorf("the snapshot of block %d: %w", seq, err)
	}
	return err
}

// insist repeats a query for something that exists, until take has accepted an answer or it proves unavailable.
func (c *cluster) insist(ctx context.Context, query message.Message, take func(message.Message) error) (err error) {
	for done := false; !done && err == nil; {
		done, err = c.fetch(ctx, query, true, take)
	}
	return err
}

// confirm fails unless a member shows a checkpoint certificate that matches a manifest (spec C7). A member that has
// the certificate only in its log sends it with its block.
func (c *cluster) confirm(ctx context.Context, cert *message.SnapshotCert, m *snapshot.Manifest) error {
	if cert.Root == c.Trust {
		return nil
	}
	query := &message.Fetch{From: message.Point{Seq: cert.Seq - 1}, Want: message.Point{Seq: cert.Seq}}
	err := c.insist(ctx, query, func(answer message.Message) error {
		stable, _ := answer.(*message.CheckpointCert)
		if blocks, ok := answer.(*message.Blocks); ok {
			stable = blocks.Stable
		}
		if stable == nil || !m.Matches(stable) || c.door.CheckpointCert(stable) != nil {
			return backup.ErrInvalid
		}
		return nil
	})
	if errors.Is(err, errUnavailable) {
		err = unconfirmed{backup.UnconfirmedError{Cert: cert}}
	}
	return err
}

// unconfirmed counts as errUnavailable, so that the next offer is tried.
type unconfirmed struct{ backup.UnconfirmedError }

func (unconfirmed) Unwrap() error { return errUnavailable }

// downloadBlocks tries to add the next blocks. It fails with errUnavailable only if they have long been decided,
// because otherwise the members may just not have a certificate yet.
func (c *cluster) downloadBlocks(ctx context.Context, w *backup.Writer) error {
	last := w.Summary().Last
	c.Progress("saving block %d of %d", last.Seq+1, c.target)
	_, err := c.fetch(ctx, &message.Fetch{From: last, Bodies: true}, c.isDecided(last.Seq+1), func(answer message.Message) error {
		if err := w.Epochs(c.door.Epochs()); err != nil {
			return err
		}
		switch m, ok := answer.(*message.Blocks); {
		case ok && m.Stable != nil:
			return w.Blocks(m.Blocks, m.Links, m.Stable)
		case ok && m.Commit != nil:
			return w.Blocks(m.Blocks, m.Links, m.Commit)
		}
		return backup.ErrInvalid
	})
	if errors.Is(err, errUnavailable) {
		err = fmt.Errorf("block %d: %w", last.Seq+1, err)
	}
	return err
}
