package boot

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
)

// checkEmpty refuses a volatile application that has kept a state, on which the replay would repeat operations (spec X7).
//
// Only the application knows what its empty state is, so the log has its digest from the first start of each recovery
// generation. That digest stands in for a checkpoint until there is one. From then on the replay is compared with a
// quorum's certificate, which is the better judge: a log that is older than this record may have got it from a kept state.
func (s *startup) checkEmpty() error {
	// Restore replaces any state. A program without version 0 always restores, and may have another empty state.
	if s.App.IsDurable() || s.plan.Source == recovery.Restore || s.Program().Oldest > 0 {
		return nil
	}
	digest, err := s.Digest()
	if err != nil {
		return err
	}
	first, known := s.Store.Initial(s.Again)
	stable := s.disk.log.Stable
	switch {
	case !known:
		s.Store.SetInitial(s.Again, digest)
	case digest == first:
	case stable != nil && stable.Again() >= s.Again:
		s.origin.notEmpty = true
	default:
		err := fmt.Errorf("%w: it does not start empty, so executing the log would repeat operations: its digest is %v, and was %v at the first start",
			life.ErrApplication, digest, first)
		return remedy.Mark(err, remedy.Symptom{Kind: remedy.NotEmpty, Again: s.Again + 1})
	}
	return nil
}
