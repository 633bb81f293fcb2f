package lint

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: internal/lab/harness starts and supervises every replica process, in tests too, so that none outlives its
// parent. The syntax does not show what a command runs. So any other file that starts one in the background is listed.

var starters = map[string]string{
	"internal/lab/harness":                       "it is the supervisor",
	"internal/lab/workload":                      "a program that prints operations",
	"adversary/internal/child":                   "a simulation in a second process",
	"internal/bug/search":                        "simulations with seeded bugs",
	"examples/lockservice/story.go":              "clients of the lock service",
	"examples/auction/dev":                       "users copy it, so it cannot import the harness",
	"internal/base/sockio/raw_linux_test.go":     "a shell that writes three bytes and ends",
	"signer_test.go":                             "a signer",
	"transport/tcp/kernel_linux_test.go":         "a bare endpoint",
	"cmd/twothirds/crowd_test.go":                "clients",
	"internal/dev/guidetest":                     "a shell that follows a guide as it is typed",
	"abci/cmd/twothirds-abci/javascript_test.go": "an ABCI application",
	"adversary/score/score_test.go":              "its Start is that of a search strategy",
}

// checkProcesses returns the places where f may start a process without waiting for it.
func checkProcesses(f *file) (found []finding) {
	for path := range starters {
		if inside(f.path, path) {
			return nil
		}
	}
	_, commands := importName(f, "os/exec")
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			name := types.ExprString(call.Fun)
			if commands && len(call.Args) == 0 && strings.HasSuffix(name, ".Start") || name == "os.StartProcess" || name == "syscall.ForkExec" {
				found = append(found, at(call, "%s: use harness.StartProcess", name))
			}
		}
		return true
	})
	return found
}

func TestProcesses(t *testing.T) {
	for _, f := range productFiles(t) {
		report(t, checkProcesses(f))
	}
}

func TestProcessesNotices(t *testing.T) {
	const src = `package a
import ("os"; "os/exec")
var a = cmd.Start()
var b, c = os.StartProcess("twothirds", nil, nil)
var d, e = exec.Command("go").Run(), cluster.Start(1)`
	require.Equal(t, []string{
		"abci/a_test.go:3: cmd.Start: use harness.StartProcess",
		"abci/a_test.go:4: os.StartProcess: use harness.StartProcess",
	}, texts(checkProcesses(plant(t, "abci/a_test.go", src))))
	require.Empty(t, checkProcesses(plant(t, "internal/lab/harness/a.go", src)))
}
