// Package replay takes an executor through a backup, and through the earlier backups that it contains (spec K7, K8). The
// first start of a restored cluster and the subcommand history both use it.
package replay

import (
	"errors"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// Steps calls the application.
type Steps interface {
	// Restore gets the application's part of a snapshot, once the executor has the session table.
	Restore(m *snapshot.Manifest, state io.Reader) error
	// Execute has the executor take the next block.
	Execute(b *backup.Block) error
}

// Replay is one execution of a backup.
type Replay struct {
	Executor *exec.Executor
	Sessions session.Config // has the limits that a genesis leaves open
	Steps    Steps
}

// Run brings the executor to the last block of a backup.
func (p Replay) Run(r *backup.Reader) error {
	if err := p.begin(r); err != nil {
		return err
	}
	for {
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = p.Steps.Execute(b)
		}
		if err != nil {
			return err
		}
	}
}

// Found brings the executor to the root of the cluster g, given the backup on which that was founded.
func (p Replay) Found(g *message.Genesis, in io.Reader) error {
	r, err := backup.NewReader(in, g.Origin.Cluster)
	if err != nil {
		return err
	}
	if err := p.Run(r); err != nil {
		return err
	}
	history, err := g.Epochs(crypto.Ed25519{}, nil)
	if err != nil {
		return err
	}
	limits, err := p.limits(g)
	if err != nil {
		return err
	}
	x, root := p.Executor, history.Root()
	x.Load(x.Table().Successor(limits), x.Point())
	for seq := g.Origin.Block + 1; seq <= root.Seq && err == nil; seq++ {
		err = p.Steps.Execute(&backup.Block{Payload: new(message.Payload), Point: message.Point{Seq: seq, Chain: root.Chain}})
	}
	return err
}

// limits returns the limits of a cluster's session table. A limit that its genesis leaves open was set in the
// configuration of its replicas. The digests show whether the one in Sessions is the same.
func (p Replay) limits(g *message.Genesis) (session.Config, error) {
	cfg := session.Config{Replies: true}
	if g.Sessions == 0 {
		cfg.Sessions = p.Sessions.Sessions
	}
	if g.SessionWindow == 0 {
		cfg.Window = p.Sessions.Window
	}
	if g.ReplyBytes == 0 {
		cfg.ReplyBytes = p.Sessions.ReplyBytes
	}
	return cfg.Agreed(g)
}

// begin loads the state before the first block of a backup.
func (p Replay) begin(r *backup.Reader) error {
	old := r.Summary()
	if old.Inherited {
		return p.Found(&old.Genesis, r.Snapshot())
	}
	if old.Snapshot != nil {
		return p.restore(&old, r.Snapshot())
	}
	limits, err := p.limits(&old.Genesis)
	if err != nil {
		return err
	}
	p.Executor.Load(session.New(limits), old.Last)
	return p.Executor.Table().Follow(old.Epochs.Through(0).Members(), nil)
}

// restore loads the snapshot of a backup.
func (p Replay) restore(old *backup.Summary, stream io.Reader) error {
	m := old.Snapshot
	sections, err := exec.ReadSections(stream, m.Size)
	if err != nil {
		return err
	}
	table, err := p.decode(old, sections)
	if err != nil {
		return fmt.Errorf("session table %d: %w", m.Point.Seq, err)
	}
	p.Executor.Load(table, m.Point)
	return p.Steps.Restore(m, stream)
}

// decode returns the session table of a backup's snapshot. The snapshot shows whether a guess of its limits is right,
// so each open limit is tried with its default too.
func (p Replay) decode(old *backup.Summary, sections exec.Sections) (table *session.Table, err error) {
	guess, err := p.limits(&old.Genesis)
	if err != nil {
		return nil, err
	}
	for _, sessions := range []int{guess.Sessions, 0} {
		for _, window := range []uint64{guess.Window, 0} {
			for _, replyBytes := range []int{guess.ReplyBytes, 0} {
				limits, _ := session.Config{Sessions: sessions, Window: window, ReplyBytes: replyBytes, Replies: true}.Agreed(&old.Genesis) // as valid as guess
				if table, err = sections.Decode(limits, old.Epochs.Through(0).Members()); !errors.Is(err, session.ErrOtherConfig) {
					return table, err
				}
			}
		}
	}
	return nil, err
}
