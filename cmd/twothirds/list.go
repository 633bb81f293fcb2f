package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/attack"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// item is one entry of a list.
type item struct {
	Name   string `json:"name"`
	About  string `json:"about"`
	Source string `json:"source,omitempty"`
	// Scenarios are names that 'replay' and 'explain' accept.
	Scenarios []string `json:"scenarios,omitempty"`
}

// lists holds everything that can be listed.
var lists = []struct {
	name, about string
	items       func() []item
}{
	{"behaviours", "Byzantine behaviours, for 'simulate --with', scenario files and 'node --liar'", listBehaviours},
	{"faults", "faults that simulation runs inject, for 'simulate --with', '--only' and '--without'", listFaults},
	{"invariants", "invariants that every simulation run checks", listInvariants},
	{"attacks", "known attacks and their scenarios, for 'replay' and 'explain'", listAttacks},
	{"bugs", "seeded bugs and their classes, for 'score'", listBugs},
}

func listCommand() *cobra.Command {
	var asJSON bool
	names := make([]string, len(lists))
	long := "List the names that other commands and scenario files accept:\n"
	for i, l := range lists {
		names[i] = l.name
		long += fmt.Sprintf("\n  %-11s %s", l.name, l.about)
	}
	cmd := &cobra.Command{
		Use:       "list behaviours|faults|invariants|attacks|bugs",
		Short:     "List behaviours, faults, invariants, attacks or seeded bugs",
		Long:      long,
		ValidArgs: names,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, l := range lists {
				if l.name == args[0] {
					return printItems(cmd.OutOrStdout(), l.items(), asJSON)
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the list as JSON")
	return cmd
}

func printItems(w io.Writer, items []item, asJSON bool) error {
	if asJSON {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(items)
	}
	tab := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, i := range items {
		line := i.Name + "\t" + i.About
		if i.Source != "" {
			line += " [" + i.Source + "]"
		}
		fmt.Fprintln(tab, line)
		if len(i.Scenarios) > 0 {
			fmt.Fprintln(tab, "\t  "+strings.Join(i.Scenarios, " "))
		}
	}
	return tab.Flush()
}

func listBehaviours() (out []item) {
	for _, b := range liar.All() {
		i := item{Name: b.Name, About: b.About, Source: b.Source}
		// A goal gives a replica the behaviour of its name, but other faults do not.
		if slices.ContainsFunc(sim.Faults(), func(f sim.Fault) bool { return f.Group != "goals" && (f.Name == b.Name || f.Group == b.Name) }) {
			i.About += fmt.Sprintf(" (also the name of a fault, so simulate needs --with 'compose(%s)')", b.Name)
		}
		out = append(out, i)
	}
	return out
}

func listFaults() (out []item) {
	for _, f := range sim.Faults() {
		out = append(out, item{Name: f.Name, About: f.About, Source: f.Group})
	}
	return out
}

func listInvariants() (out []item) {
	for _, o := range sim.Oracles() {
		out = append(out, item{Name: o.ID, About: o.What + " (" + o.How + ")"})
	}
	return out
}

func listAttacks() (out []item) {
	for _, a := range attack.All() {
		i := item{Name: a.ID, About: a.Name, Source: a.Source}
		for _, w := range a.Worlds {
			i.Scenarios = append(i.Scenarios, w.File)
		}
		if len(a.Worlds) == 0 && len(a.Tests) > 0 {
			i.About += " (no scenario; tested by " + strings.Join(a.Tests, ", ") + ")"
		}
		if a.Waiting != "" {
			i.About += " (full coverage requires " + a.Waiting + ")"
		}
		out = append(out, i)
	}
	return out
}

func listBugs() (out []item) {
	for _, b := range bug.All() {
		i := item{Name: b.ID, About: fmt.Sprintf("%v  %s", b.Class, b.What), Source: b.Rule}
		if b.Waits != "" {
			i.About += " (not implemented: requires " + b.Waits + ")"
		}
		out = append(out, i)
	}
	return out
}
