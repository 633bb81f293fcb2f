package story

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/internal/syntax"
	"github.com/twothirds-bft/twothirds/adversary/liar"
)

// behaviour says what each part of a Byzantine behaviour does, and under which conditions. text has the syntax of
// liar.Parse, which also has the descriptions.
func (s *Story) behaviour(text string, conditions []string) (parts []string) {
	b, err := liar.Parse(text)
	if err != nil {
		return []string{text + ": a behaviour that is not built in"}
	}
	name, rest, _ := strings.Cut(text, "(")
	args, _ := syntax.Split(strings.TrimSuffix(rest, ")"))
	last := len(args) - 1
	if name == "compose" {
		for _, part := range args {
			parts = append(parts, s.behaviour(part, conditions)...)
		}
		return parts
	}
	if condition := s.condition(name, args[:last]); condition != "" {
		return s.behaviour(args[last], append(slices.Clip(conditions), condition))
	}
	does, _, _ := strings.Cut(b.About, "; breaks ") // a reader would take the flaw that it targets for the cause
	return []string{strings.Join(append([]string{text}, conditions...), ", ") + ": " + does}
}

// condition puts a combinator into words, or returns "" if name is none.
func (s *Story) condition(name string, args []string) string {
	arg := strings.Join(args, ", ")
	switch name {
	case "when":
		if arg == "primary" || arg == "backup" {
			return "while it is a " + arg
		}
		return "while " + arg
	case "after", "until":
		return name + " " + arg
	case "towards":
		return "towards " + s.audience(arg)
	case "only":
		return "only for " + strings.ToUpper(arg)
	case "sometimes":
		return fmt.Sprintf("for %s%% of its messages", arg)
	}
	return ""
}

// audience names the recipients of "towards". Behaviours number the clients right after the replicas.
func (s *Story) audience(who string) string {
	if i, err := strconv.Atoi(who); err == nil && i >= s.Scenario.Replicas {
		return fmt.Sprint("client ", i-s.Scenario.Replicas)
	} else if err == nil {
		return s.label(i)
	}
	switch who {
	case "upper", "lower":
		return "the " + who + " half of the members"
	case "victim":
		return "one victim"
	case "others":
		return "all members but one victim"
	case "next":
		return "the next primary"
	}
	return "the " + who
}
