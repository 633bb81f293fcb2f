package state

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// One unfit record, such as one whose key is too long, blocks every read of a new index, and a version cannot be left again.
// So a trial surveys the table of each index that its version would build, while the operators can still hold that version
// back (ADR 116).
//
// Any user may be able to store such a record, so a finding must give that user no power:
//
//   - It is only a warning and a problem, and withholds no version.
//   - A store surveys each index once, however often its trial is repeated. Afterwards it only looks at the first record
//     that is not corrected yet.

// survey is what the trial of a version has learned about the table of a new index.
type survey struct {
	version  uint32
	unfit    []access.Unfit // without the corrected ones at its beginning
	anchored bool           // see anchorSurveys
}

// runningScans returns the indexes whose scans are running, whether or not they are listed.
func (v *View) runningScans() (running []*knownIndex) {
	for _, index := range v.store.indexes.known {
		if index.Scanning(v) {
			running = append(running, index)
		}
	}
	return running
}

// scansSince returns the running scans that are not among the earlier ones.
func (v *View) scansSince(earlier []*knownIndex) []*knownIndex {
	return slices.DeleteFunc(v.runningScans(), func(index *knownIndex) bool { return slices.Contains(earlier, index) })
}

// surveyTables surveys the tables of the indexes whose scans the migration of a trial has begun.
func (x *execution) surveyTables(begun []*knownIndex) error {
	for _, index := range begun {
		if index.survey != nil {
			continue
		}
		var found access.Survey
		x.store.running.begin(scanCall(index))
		err := x.attempt(x.begin(new(pbft.Budget)), func(tx *Tx) error {
			found = index.Survey(tx)
			return nil
		})
		if err != nil { // the scan itself would stop every replica
			return fmt.Errorf("index %s: %w", index.Name(), err)
		}
		index.survey = &survey{version: x.Version(), unfit: found.Unfit}
		x.warnOfSurvey(index, found)
	}
	return nil
}

// anchorSurveys ties new findings to the stored records, once the trial is undone. A survey sees a record after the migration,
// which may be what makes it unfit. So a finding lasts at least as long as the stored record is unchanged.
func (v *View) anchorSurveys() {
	for _, index := range v.store.indexes.known {
		s := index.survey
		if s == nil || s.anchored {
			continue
		}
		for i := range s.unfit {
			index.Anchor(v, &s.unfit[i])
		}
		s.anchored = true
	}
}

func (x *execution) warnOfSurvey(index *knownIndex, found access.Survey) {
	all := &x.store.indexes
	if len(found.Unfit) > 0 {
		all.warn("version %d builds the index %s, all reads of which fail until some records are changed or deleted (%d found): %s; "+
			"correct them before you upgrade the last voter (docs/indexes.md)", x.Version(), index.Name(), len(found.Unfit), found.Unfit[0].Text)
	}
	if !found.Whole {
		all.warn("version %d builds the index %s, and the trial has checked only the first %d records of its table; "+
			"make sure that an operation can correct the others without that index (docs/indexes.md)", x.Version(), index.Name(), found.Read)
	}
}

// foreseenProblem names a record that would block the index, until it is corrected or the version has begun.
func (k *knownIndex) foreseenProblem(v *View) string {
	s := k.survey
	if s == nil || v.Version() >= s.version {
		return ""
	}
	for len(s.unfit) > 0 && !k.Recheck(v, &s.unfit[0]) {
		s.unfit = s.unfit[1:]
	}
	if len(s.unfit) == 0 {
		return ""
	}
	return fmt.Sprintf("all reads of the index %s will fail in version %d, until records such as this one are changed or deleted: %s",
		k.Name(), s.version, s.unfit[0].Text)
}
