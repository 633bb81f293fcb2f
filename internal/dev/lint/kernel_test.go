package lint

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rules: an auditor of the kernel need not read the policy, and finds each function that votes in the package comment.

const (
	coreParts = "pbft/core/internal"
	kernelDir = coreParts + "/kernel"
)

// partUses lists the packages beside it that each part of the core may import.
var partUses = map[string][]string{
	"fingerprint": nil,
	"kernel":      {"fingerprint"},
	"part":        {"fingerprint", "kernel"},
	"peers":       {"fingerprint", "kernel", "part"},
	"pool":        {"fingerprint", "kernel", "part", "peers"},
	"pulls":       {"fingerprint", "kernel", "part", "peers"},
	"pacemaker":   {"fingerprint", "kernel", "part", "peers", "pool"},
}

// checkPart returns the places where a part imports against that order, or could get hold of a whole kernel.
func checkPart(f *file) (found []finding) {
	if !inside(f.path, coreParts) || forTests(f) {
		return nil
	}
	uses, known := partUses[path.Base(f.dir())]
	if !known {
		return []finding{at(f.ast, "%s is not in partUses", f.dir())}
	}
	for _, spec := range f.ast.Imports {
		dir, _ := directoryOf(imported(spec))
		if inside(dir, coreParts) && !slices.Contains(uses, path.Base(dir)) {
			found = append(found, at(spec, "%s must not use %s", f.dir(), dir))
		}
	}
	name, _ := importName(f, module+"/"+kernelDir)
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if x, ok := n.(*ast.SelectorExpr); ok && slices.Contains([]string{name + ".Kernel", name + ".New"}, types.ExprString(x)) {
			found = append(found, at(x, "only package core may name %s", types.ExprString(x)))
		}
		return true
	})
	return found
}

func TestPartsOfTheCore(t *testing.T) {
	for _, f := range goFiles(t) {
		report(t, checkPart(f))
	}
}

func TestPartsOfTheCoreNotice(t *testing.T) {
	parts := module + "/" + coreParts
	require.Empty(t, checkPart(importing(t, coreParts+"/pool/a.go", parts+"/peers")))
	require.Len(t, checkPart(importing(t, coreParts+"/pool/a.go", parts+"/pacemaker")), 1)
	require.Len(t, checkPart(importing(t, coreParts+"/kernel/a.go", parts+"/part")), 1)
	require.Len(t, checkPart(importing(t, coreParts+"/other/a.go", parts+"/part")), 1)
	require.Len(t, checkPart(plant(t, coreParts+"/pool/a.go", `package pool; import k "`+parts+`/kernel"; var c *k.Kernel`)), 1)
}

// votingState matches what the kernel's package comment says that only the functions with a star write.
var votingState = regexp.MustCompile(
	`^\w+(\.c)?\.(view|target|base|tip|prepared|commit|pc|cc|decided|low|mode|mode\.(role|preparesClosed|closedThrough)|out\.Sign)(\.\w+)?$`)

// votes reports whether a function signs, assigns to the voting state, or takes its address.
func votes(d *ast.FuncDecl) (found bool) {
	writes := func(x ast.Expr) bool {
		text := types.ExprString(x)
		other := slices.ContainsFunc([]string{".mode.gap", ".mode.lostBlocks", ".mode.fault"}, func(end string) bool { return strings.HasSuffix(text, end) })
		return votingState.MatchString(text) && !other
	}
	ast.Inspect(d, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			found = found || slices.ContainsFunc(n.Lhs, writes)
		case *ast.IncDecStmt:
			found = found || writes(n.X)
		case *ast.UnaryExpr:
			found = found || n.Op.String() == "&" && writes(n.X)
		case *ast.SelectorExpr:
			found = found || n.Sel.Name == "sign"
		}
		return true
	})
	return found
}

// auditLine matches a file and its functions in the kernel's package comment.
var auditLine = regexp.MustCompile(`(?m)^//\t(\w+\.go) +(.*)$`)

func TestAuditHasEveryFunctionThatVotes(t *testing.T) {
	listed, exists := map[string]bool{}, map[string]bool{} // by file and name: whether it has a star, and whether it votes
	for _, f := range goFiles(t) {
		if f.dir() != kernelDir || f.test {
			continue
		}
		for _, m := range auditLine.FindAllStringSubmatch(string(f.src), -1) {
			for name := range strings.FieldsSeq(m[2]) {
				name, star := strings.CutSuffix(name, "*")
				listed[m[1]+" "+name] = star
			}
		}
		for _, decl := range f.ast.Decls {
			if d, ok := decl.(*ast.FuncDecl); ok {
				otherCommit := d.Recv != nil && slices.Contains([]string{"Release", "outbox"}, receiver(d).Name) // these have a field of that name
				exists[path.Base(f.path)+" "+d.Name.Name] = !otherCommit && votes(d)
			}
		}
	}

	require.NotEmpty(t, listed)
	for name := range listed {
		require.Contains(t, exists, name, "the audit lists a function that does not exist")
	}
	for name, voting := range exists {
		if name != "output.go sign" { // it is what the others call
			require.Equal(t, voting, listed[name], "does %s sign or write the voting state? See %s/doc.go.", name, kernelDir)
		}
	}
}

func TestVotesNotices(t *testing.T) {
	for body, want := range map[string]bool{
		"c.sign(m)": true, "c.tip = p": true, "x, a.c.view = 1, 2": true, "c.tip.Seq++": true, "p := &c.decided": true, "c.mode.role = r": true,
		"c.mode = mode{}": true, "c.mode.gap = true": false, "p := c.tip": false, "c.top = c.tip.Seq": false,
	} {
		f := plant(t, kernelDir+"/a.go", "package kernel\nfunc f() {"+body+"}")
		require.Equal(t, want, votes(f.ast.Decls[0].(*ast.FuncDecl)), body)
	}
}
