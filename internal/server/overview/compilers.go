package overview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/version"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// noteCompilers notes that the members' programs were built with different releases of Go, under which the same rules can
// give different results. That does not change the verdict, because it is normal during a rolling upgrade. A member that
// reports no release is left out.
func (j *judge) noteCompilers() {
	var releases []string
	users := map[string][]message.ReplicaID{}
	for _, m := range j.Members {
		if m.Report == nil || m.Report.Go == "" {
			continue
		}
		if users[m.Report.Go] == nil {
			releases = append(releases, m.Report.Go)
		}
		users[m.Report.Go] = append(users[m.Report.Go], m.Replica)
	}
	if !slices.ContainsFunc(releases, func(release string) bool { return !version.SameGo(release, releases[0]) }) {
		return
	}
	var groups []string
	for _, release := range releases {
		groups = append(groups, fmt.Sprintf("the replicas %v report %q", users[release], release))
	}
	j.notef("The members were built with different releases of Go: %s. The same rules can then give different results, "+
		"so build all programs with one release and one GOEXPERIMENT (docs/upgrading.md#change-the-release-of-go).", strings.Join(groups, ", "))
}
