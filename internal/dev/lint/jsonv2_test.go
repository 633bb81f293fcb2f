package lint

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: each process words the errors of encoding/json/v2 at random, so they must not reach a result, an event, an
// answer or the state. The errors of encoding/json have fixed texts, although that package is implemented on v2.

// usersOfJSONv2 says for each directory that imports the package why its errors do no harm.
var usersOfJSONv2 = map[string]string{
	"internal/base/configfile": "only the operator sees its errors",
	"examples/sql":             "it replaces each error with a refusal, as its tests show",
}

func checkJSONv2(f *file) []finding {
	_, imported := importName(f, "encoding/json/v2")
	if !imported || f.test || usersOfJSONv2[f.dir()] != "" {
		return nil
	}
	return []finding{at(f.ast, "keep the errors of encoding/json/v2 out of results and state, and add the directory to usersOfJSONv2")}
}

func TestErrorsOfJSONv2AreNotReplicated(t *testing.T) {
	for _, f := range productFiles(t) {
		report(t, checkJSONv2(f))
	}
	require.Len(t, checkJSONv2(plant(t, "state/a.go", "package a\nimport \"encoding/json/v2\"")), 1)
}
