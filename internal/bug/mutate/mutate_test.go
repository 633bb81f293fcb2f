package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// plant writes files, given as pairs of a path and a text, into a directory.
func plant(t *testing.T, root string, files ...string) {
	t.Helper()
	for pair := range slices.Chunk(files, 2) {
		path := filepath.Join(root, pair[0])
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		require.NoError(t, os.WriteFile(path, []byte(pair[1]), 0o600))
	}
}

// parsed returns the functions of a package p with the given declarations.
func parsed(t *testing.T, declarations string) []function {
	t.Helper()
	root := t.TempDir()
	plant(t, root, "p/p.go", "package p\n"+declarations)
	all, err := functions(root, "p", false)
	require.NoError(t, err)
	return all
}

func TestConditions(t *testing.T) {
	for body, want := range map[string]string{
		"if a { return }":                 "a=false",
		"if a { panic(0) }":               "a=false",
		"for { if a { continue } }":       "a=false",
		"if a { g() }":                    "a=true",
		"if a || b || c { return }":       "c=false, a=false, b=false",
		"if a && b { return }":            "a && b=false, a=true, b=true",
		"if a && b { g() }":               "a=true, b=true",
		"g(a && (b || c))":                "a=true, b || c=true, b=false, c=false",
		"if a { g() }; if a { return }":   "a=true, a #2=false",
		"g(func() bool { return a||b })":  "a=false, b=false",
		"const k = true && false; g(a|b)": "",
	} {
		var got []string

		for _, m := range mutations(parsed(t, "func (t *T) f() { "+body+" }"), nil) {
			got = append(got, fmt.Sprint(strings.TrimPrefix(m.name, "p T.f: "), "=", m.constant))
		}

		require.Equal(t, want, strings.Join(got, ", "), body)
	}
}

// numbered returns n mutations without code.
func numbered(n int) (all []*mutation) {
	for i := range n {
		all = append(all, &mutation{name: fmt.Sprint(i), number: i})
	}
	return all
}

func TestPartsCoverEachMutationOnce(t *testing.T) {
	all := numbered(100)
	var joined []*mutation

	for _, part := range []string{"1/3", "2/3", "3/3"} {
		chosen, err := choose(all, options{rules: "all", part: part})
		require.NoError(t, err)
		joined = append(joined, chosen...)
	}

	require.Equal(t, all, joined)
	for _, part := range []string{"", "2", "0/3", "4/3", "1/3x", "1/101"} {
		_, err := choose(all, options{rules: "all", part: part})
		require.ErrorContains(t, err, "-part is", part)
	}
}

func TestSampleIsStable(t *testing.T) {
	all := numbered(100)
	o := options{rules: "all", part: "1/1", sample: 10, seed: 1}
	sample, err := choose(all, o)
	require.NoError(t, err)
	fewer := slices.DeleteFunc(slices.Clone(all), func(m *mutation) bool { return m.number%2 == 0 && !slices.Contains(sample, m) })

	same, _ := choose(fewer, o)
	o.seed++
	other, _ := choose(all, o)

	require.Len(t, sample, 10)
	require.Equal(t, sample, same)
	require.NotEqual(t, sample, other)
}

const plantedCode = `package p

// F has a condition for each verdict (spec N1).
func F(n int, p *int) int {
	for i := 0; ; i++ {
		if i == n {
			break
		}
	}
	if n > 100 || n == 2 || p != nil && *p > 0 {
		return 0
	}
	return n
}
`

const plantedTests = `package p

import "testing"

func TestCall(t *testing.T) {
	one := 1
	if F(1, nil) != 1 || F(1, &one) != 0 {
		t.Fail()
	}
	F(2, nil)
}
`

// planted returns the root of a module with a package p, and a function that runs a campaign on that package.
func planted(t *testing.T, code, tests string) (root string, mutate func(reasons remarks) (string, error)) {
	t.Helper()
	longtest.Only(t)
	root = t.TempDir()
	theSwitch, err := os.ReadFile("removed/removed.go")
	require.NoError(t, err)
	module, path, _ := strings.Cut(switchPackage, "/internal/")
	plant(t, root, "go.mod", "module "+module+"\ngo 1.26\n", "internal/"+path+"/removed.go", string(theSwitch))
	plant(t, root, "p/p.go", code, "p/p_test.go", tests)
	return root, func(reasons remarks) (string, error) {
		code, err := functions(root, "p", false)
		require.NoError(t, err)
		all := mutations(code, nil)
		require.NoError(t, explain(all, reasons))
		var suites []*suite
		for _, pkg := range []string{"p", "user"} {
			if tests, err := packageTests(root, pkg); err == nil {
				suites = append(suites, tests)
			}
		}
		c := &campaign{root: root, dir: filepath.Join(root, ".mutate"), budget: time.Minute, workers: 2}
		if err := c.mutate(t.Context(), all, all, suites); err != nil {
			return "", err
		}
		var out strings.Builder
		err = report(&out, all, true)
		return out.String(), err
	}
}

// A campaign finds wrong results, crashes and hangs, and runs a check only if the mutation can change its course. A
// second campaign runs the new test on the survivors.
func TestCampaign(t *testing.T) {
	root, mutate := planted(t, plantedCode, plantedTests)

	out, err := mutate(nil)

	require.ErrorContains(t, err, "3 mutations of the set survived")
	require.Contains(t, out, "i == n\n\t-> false: found by p TestCall", "a hang")
	require.Contains(t, out, "p != nil\n\t-> true: found by p TestCall", "a crash")
	require.Contains(t, out, "p != nil && *p > 0\n\t-> false: found by p TestCall", "a wrong result")
	require.Contains(t, out, "n == 2\n\t-> false: survived 1 of 1 relevant checks")
	require.Contains(t, out, "n > 100\n\t-> false: survived 0 of 0 relevant checks")

	plant(t, root, "p/p_test.go", plantedTests+"func TestTwo(t *testing.T) { if F(2, nil) != 0 { t.Fail() } }\n")
	why := remark{reason: "Why."}
	out, err = mutate(remarks{"p F: n > 100": why, "p F: *p > 0": why, "p F: i == n": why})

	require.ErrorContains(t, err, "1 reasons are obsolete")
	require.Contains(t, out, "n == 2\n\t-> false: found by p TestTwo")
	require.Contains(t, out, "i == n\n\t-> false: found by p TestCall, so its reason is obsolete")
	require.Contains(t, out, "6 mutations: tests found 4, the simulator found 0 more, 2 survived with a reason and 0 without")
}

const oneCondition = "package p\nfunc F(n int) int { if n < 0 { return 0 }; return n }\n"

// scriptedTest passes or fails as the next letter in the file "script" says, and passes once the letters are used up.
const scriptedTest = `package p

import ("os"; "testing")

func TestScripted(t *testing.T) {
	F(-1)
	if script, _ := os.ReadFile("script"); len(script) > 0 {
		os.WriteFile("script", script[1:], 0o600)
		if script[0] == 'f' {
			t.Fail()
		}
	}
}
`

func TestFlakyTestFindsNothing(t *testing.T) {
	root, mutate := planted(t, oneCondition, scriptedTest)
	plant(t, root, "p/script", "pf") // it passes when it is profiled, and then fails once

	out, err := mutate(nil)

	require.NoError(t, err)
	require.Contains(t, out, "survived 1 of 1 relevant checks")
}

func TestBrokenTestFindsNothing(t *testing.T) {
	root, mutate := planted(t, oneCondition, scriptedTest)
	plant(t, root, "p/script", "pfffff")

	_, err := mutate(nil)

	require.ErrorContains(t, err, "p TestScripted fails without any mutation")
}

func TestWeakenedHelperIsNoticed(t *testing.T) {
	const test = "package p\nimport \"testing\"\nfunc TestF(t *testing.T) { if !right(F(-1)) { t.Fail() } }\n"
	root, mutate := planted(t, oneCondition, test+"func right(n int) bool { return n == 0 }")
	out, err := mutate(nil)
	require.NoError(t, err)
	require.Contains(t, out, "found by p TestF")
	plant(t, root, "p/p_test.go", test+"func right(n int) bool { return true }")

	out, err = mutate(nil)

	require.NoError(t, err)
	require.Contains(t, out, "survived 1 of 1 relevant checks")
}

func TestOtherPackagesRunOnlyForSurvivors(t *testing.T) {
	root, mutate := planted(t, oneCondition, scriptedTest)
	plant(t, root, "user/user_test.go", `package user

import ("testing"; "github.com/twothirds-bft/twothirds/p")

func TestUse(t *testing.T) { if p.F(-1) != 0 { t.Fail() } }
`)

	_, err := mutate(remarks{"p F: n < 0": {reason: "Why."}})
	require.NoError(t, err)
	require.NoFileExists(t, filepath.Join(root, ".mutate", "user.test"))
	out, err := mutate(nil)

	require.NoError(t, err)
	require.Contains(t, out, "found by user TestUse")
	require.FileExists(t, filepath.Join(root, ".mutate", "user.test"))
}

// Distant tests must not use up the budget before the tests of the package that owns the mutated part.
func TestNearestTestsRunFirst(t *testing.T) {
	var c campaign
	for _, pkg := range []string{"client", "pbft", "pbft/core", "pbft/core/internal/kernel"} {
		c.checks = append(c.checks, &check{suite: &suite{pkg: pkg}, Changed: []int{1}})
	}

	var order []string
	for _, k := range c.relevant(&mutation{pkg: "pbft/core/internal/kernel", number: 1}) {
		order = append(order, k.suite.pkg)
	}

	require.Equal(t, []string{"pbft/core/internal/kernel", "pbft/core", "client", "pbft"}, order)
}

func TestBadOptions(t *testing.T) {
	for want, o := range map[string]options{
		`unexpected argument "adopt"; use -match`: {args: []string{"adopt"}, budget: time.Second},
		"-runs is -1":   {seeds: -1, budget: time.Second},
		"-budget is 0s": {},
		"-workers is 0": {budget: time.Second},
		`-dir is ""`:    {budget: time.Second, workers: 1},
	} {
		require.ErrorContains(t, run(t.Context(), o), want)
	}
}
