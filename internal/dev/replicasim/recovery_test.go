package replicasim

import (
	"errors"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// This file holds every use of the API that release 0.2 lacks. To run the simulation against that release, replace this
// file.

type restoreError = pbft.RestoreError

func isStartAgain(err error) bool   { return errors.Is(err, pbft.ErrStartAgain) }
func isDiscardState(err error) bool { return errors.Is(err, pbft.ErrDiscardState) }

func isUnconfirmedSnapshot(err error) bool { return errors.Is(err, pbft.ErrUnconfirmedSnapshot) }

func abortBlock(b *pbft.Block, err error) { b.Abort(err) }

func configureRecovery(cfg *pbft.Config, opts *wal.Options, scratch func() (pbft.Application, error), n *node) {
	cfg.Scratch, cfg.AcceptSnapshot, opts.SkipDamaged = scratch, n.accept, true
	cfg.AcceptResults = n.results.accept
}
