package statuspage

import (
	"encoding/hex"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Withheld stands for a text that only callers on the replica's machine may read.
const Withheld = "the details are in the replica's log"

// Public returns the report without users' data. An application's errors and panics may quote any of that, and so may a
// problem of a kind that is added later, so no problem keeps its text.
func (r Report) Public() Report {
	r.Problems = slices.Clone(r.Problems)
	for i, p := range r.Problems {
		r.Problems[i].Text = summary(p.Kind)
	}
	if r.Migration != "" {
		r.Migration = summary(measure.ProblemMigration.String())
	}
	if r.Error != "" {
		r.Error = Withheld
	}
	if r.Room != nil && r.Room.Unrestorable != "" {
		r.Room = new(*r.Room)
		r.Room.Unrestorable = Withheld
	}
	r.Evidence = slices.DeleteFunc(slices.Clone(r.Evidence), holdsBlock)
	return r
}

func summary(kind string) string {
	for k := range measure.ProblemKinds {
		if k.String() == kind {
			return k.Summary() + "; " + Withheld
		}
	}
	return Withheld
}

// holdsBlock reports whether evidence may contain operations. An invalid block can have those of correct clients.
func holdsBlock(evidence string) bool {
	raw, _ := hex.DecodeString(evidence) // what is left of bad text does not decode
	e, err := wire.DecodeEvidence(raw)
	return err != nil || len(e.Raw) > 0
}
