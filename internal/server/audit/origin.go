package audit

import (
	"context"
	"errors"
	"io"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// traceOrigin follows the chain through the backup on which the cluster was founded, as far as the sought block. It returns
// the application's version at the beginning of that backup, or 0 if there is no backup.
func (a *Auditor) traceOrigin(ctx context.Context, dir storage.Files) (version uint32, err error) {
	if !a.backup {
		return 0, nil
	}
	origin := a.log.Genesis.Origin
	file, err := recovery.OpenOrigin(dir, origin)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return a.traceBackup(io.TeeReader(file.Reader(), interruptible{ctx}), origin)
}

// traceBackup is traceOrigin for one backup, which may begin with an earlier one (spec K8).
func (a *Auditor) traceBackup(in io.Reader, origin *message.Origin) (version uint32, err error) {
	r, err := backup.NewReader(in, origin.Cluster)
	if err != nil {
		return 0, err
	}
	old := r.Summary()
	if old.Inherited {
		version, err = a.traceBackup(r.Snapshot(), old.Genesis.Origin)
	} else if old.Snapshot != nil {
		version = old.Snapshot.Version
		a.chain.pass(old.Snapshot.Point)
	}
	sought := a.chain.sought.Seq
	if err != nil || sought > origin.Block {
		return version, err
	}
	for {
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return version, nil
		}
		if err != nil || b.Point.Seq > sought {
			return version, err
		}
		a.chain.pass(b.Point)
	}
}
