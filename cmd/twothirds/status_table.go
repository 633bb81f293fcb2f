package main

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/twothirds-bft/twothirds/internal/server/overview"
)

// statusTable returns the text that status prints: the members, what is wrong with them, and the verdict.
func statusTable(view *overview.Overview) string {
	var text strings.Builder
	var remarks []string
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ID\tADDRESS\tROLE\tPOWER\tSTATE\tVIEW\tEXECUTED\tLEVEL\tAPP\tPROGRAM\tGO")
	for _, m := range view.Members {
		role, report := m.Role, "-\t-\t-\t-\t-\t-"
		if view.Primary != nil && *view.Primary == m.Replica && role == "voter" {
			role = "primary"
		}
		if r := m.Report; r != nil {
			report = fmt.Sprintf("%d\t%d\t%s\t%s\t%s\t%.40s", r.View, r.Executed,
				activeOf(r.Level, r.LevelSupported), activeOf(r.Application, r.ApplicationSupported), shortProgram(r.Program), cmp.Or(r.Go, "-"))
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%d\t%s\t%s\n", m.Replica, m.Address, role, m.Power, m.State, report)
		if m.Reason != "" {
			remarks = append(remarks, fmt.Sprintf("Replica %d: %s.", m.Replica, m.Reason))
		}
	}
	_ = table.Flush() // a strings.Builder never fails
	remarks = append(append(remarks, view.Notes...), "Cluster id: "+view.Cluster, statusSummary(view))
	return text.String() + "\n" + strings.Join(remarks, "\n") + "\n"
}

// activeOf shows an active version, and the supported one if that is another.
func activeOf(active, supported uint32) string {
	if active == supported {
		return fmt.Sprint(active)
	}
	return fmt.Sprintf("%d/%d", active, supported)
}

// shortProgram returns one short word: the version, or the commit if the build has no version.
func shortProgram(program string) string {
	switch words := strings.Fields(program); {
	case len(words) == 0:
		return "-"
	case len(words) > 1 && words[0] == "(devel)":
		return fmt.Sprintf("%.12s", words[1])
	default:
		return fmt.Sprintf("%.40s", words[0])
	}
}

func statusSummary(view *overview.Overview) string {
	working := int64(view.Quorum) + view.Margin
	switch view.Verdict {
	case overview.Unknown:
		return "The health of the cluster is unknown, because too many members refuse this client."
	case overview.NoQuorum:
		return fmt.Sprintf("The cluster has no quorum in epoch %d: it needs voting power %d of %d, and lacks at least %d.",
			view.Epoch, view.Quorum, view.Power, -view.Margin)
	}
	leader, survives := "No primary is confirmed", fmt.Sprintf("It survives %d more failures", view.Survives)
	if view.Primary != nil {
		leader = fmt.Sprintf("Replica %d is the primary of view %d", *view.Primary, *view.View)
	}
	switch view.Survives {
	case 0:
		survives = "One more failure can stall it"
	case 1:
		survives = "It survives 1 more failure"
	}
	return fmt.Sprintf("%s in epoch %d.\nThe cluster is %s. %s: voting power %d of %d works, and a quorum is %d.",
		leader, view.Epoch, view.Verdict, survives, working, view.Power, view.Quorum)
}
