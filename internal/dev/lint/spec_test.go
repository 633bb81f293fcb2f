package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: each numbered rule of docs/protocol is cited where it is carried out, as in "(spec N3, V1)", and by a test
// that fails without it. uncited.txt lists the rules for which that is not yet so.
// Those of the roadmap may be cited, and need not be.

const (
	specPath    = "docs/protocol/spec.md"
	timersPath  = "docs/protocol/timers.md"
	policyPath  = "docs/protocol/policy.md"
	roadmapPath = "docs/internals/roadmap.md"
)

// rulePages are the pages that define the rules in force. A rule may have a part on each.
var rulePages = []string{specPath, timersPath, policyPath}

var definition = regexp.MustCompile(`(?m)^- \*\*([A-Z][0-9]+)\*\*`)

// defined returns the numbers of the rules that a text defines, in order.
func defined(text string) (rules []string) {
	for _, m := range definition.FindAllStringSubmatch(text, -1) {
		rules = append(rules, m[1])
	}
	return rules
}

// pageText returns the text of a page of the tree.
func pageText(t *testing.T, name string) string {
	t.Helper()
	all := tree(t)
	i := slices.IndexFunc(all, func(f *file) bool { return f.path == name })
	require.GreaterOrEqual(t, i, 0, "%s is missing", name)
	return string(all[i].src)
}

// specification returns the rules in force and those that are planned.
func specification(t *testing.T) (rules, planned []string) {
	t.Helper()
	for _, name := range rulePages {
		onPage := defined(pageText(t, name))
		require.NotEmpty(t, onPage, name)
		for i, rule := range onPage {
			require.NotContains(t, onPage[:i], rule, "%s defines %s twice", name, rule)
			if !slices.Contains(rules, rule) {
				rules = append(rules, rule)
			}
		}
	}
	return rules, defined(pageText(t, roadmapPath))
}

// place returns where a citation in f counts: in code, in a test, or nowhere.
func place(f *file) string {
	switch {
	case inside(f.dir(), "docs") || inside(f.dir(), "internal/dev/lint") || f.generated:
		return ""
	case f.test || strings.Contains(f.path, "testdata/"):
		return "test"
	case f.ast != nil || strings.HasSuffix(f.path, ".proto"):
		return "code"
	}
	return ""
}

func TestSpecIsCited(t *testing.T) {
	rules, _ := specification(t)
	seen := make(map[string]bool)
	for _, f := range tree(t) {
		for _, rule := range Cited(string(f.src)) {
			seen[rule+" "+place(f)] = true
		}
	}
	uncited := make(map[string]int)
	for _, rule := range rules {
		for _, where := range []string{"code", "test"} {
			if !seen[rule+" "+where] {
				uncited[rule+" "+where] = 1
				t.Logf("not yet cited: %s in %s", rule, where)
			}
		}
	}
	ratchet(t, "uncited.txt", uncited)
}

func TestSpecCitesOnlyRules(t *testing.T) {
	known := make(map[string]bool)
	for _, rule := range slices.Concat(specification(t)) {
		require.False(t, known[rule], "%s is defined twice", rule)
		known[rule] = true
	}
	for _, f := range tree(t) {
		if place(f) == "" {
			continue
		}
		for _, rule := range Cited(string(f.src)) {
			if !known[rule] {
				t.Errorf("%s cites spec %s, which neither %v nor %s defines", f.path, rule, rulePages, roadmapPath)
			}
		}
	}
}

// policyIn returns the rules that a text names and that only the policy defines.
func policyIn(text, spec, policy string) (rules []string) {
	for _, rule := range defined(policy) {
		if !slices.Contains(defined(spec), rule) && regexp.MustCompile(`\b`+rule+`\b`).MatchString(text) {
			rules = append(rules, rule)
		}
	}
	return rules
}

// An auditor checks the safety proof against the specification alone. This test sees only rule numbers, so it cannot
// tell which part of a rule on both pages an argument needs.
func TestSafetyNeedsNoPolicy(t *testing.T) {
	safety, _, found := strings.Cut(pageText(t, "docs/protocol/proof.md"), "\n## Liveness\n")
	require.True(t, found)
	require.Empty(t, policyIn(safety, pageText(t, specPath), pageText(t, timersPath)+pageText(t, policyPath)),
		"the safety proof cites rules that only %s or %s defines: move what it needs to %s, or the argument to Liveness", timersPath, policyPath, specPath)
}

func TestSpecNotices(t *testing.T) {
	require.Equal(t, []string{"M1", "N10"}, defined("# Spec\n\n- **M1** Replicas\n  - N9 no\n- **N10** x\n**N4** no\n"))
	for text, want := range map[string][]string{
		"(spec N3)":              {"N3"},
		"(spec N3, V1)":          {"N3", "V1"},
		"spec N3, V1 and T2; N9": {"N3", "V1", "T2"},
		"spec T1-T3, V1":         {"T1", "T2", "T3", "V1"},
		"so the\n\t// door is shut (spec\n\t// D1,\n// D2)": {"D1", "D2"},
		"the inspec N3, special N3, N3, spec":               nil,
	} {
		require.Equal(t, want, Cited(text), text)
	}
	require.Equal(t, []string{"T10"}, policyIn("by N7 (T10)", "- **N7** a\n", "- **N7** b\n- **T1** c\n- **T10** d\n"))
	require.Equal(t, "code", place(plant(t, "pbft/a.go", "package pbft")))
	require.Equal(t, "test", place(plant(t, "pbft/a_test.go", "package pbft")))
	require.Equal(t, "test", place(plant(t, "pbft/core/testdata/story.txt", "")))
	require.Empty(t, place(plant(t, "docs/adr/001.md", "")))
	require.Empty(t, place(plant(t, "pbft/wire/a.pb.go", "// Code generated by x. DO NOT EDIT.\npackage wire")))
}
