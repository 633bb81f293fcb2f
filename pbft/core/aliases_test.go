package core_test

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
)

// go doc shows only the comment of an alias, so that must name what the type holds.
func TestAliasesAreDocumented(t *testing.T) {
	var source []byte
	for _, name := range []string{"output.go", "restore.go", "errors.go"} {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		source = append(source, text...)
	}
	types := map[string]reflect.Type{}
	for _, v := range []any{
		core.Output{}, core.Outgoing{}, core.Decided{}, core.Serve{}, core.Record{}, core.Executed{}, core.Release{}, core.ReadPoint{}, core.Restored{},
		core.RestoredBlock{}, core.HardState{}, core.ForkedError{}, core.ForgottenError{}, core.DivergedError{}, core.NondeterministicError{}, core.Result{},
	} {
		types[reflect.TypeOf(v).Name()] = reflect.TypeOf(v)
	}

	for _, m := range regexp.MustCompile(`((?://.*\n)+)type (\w+) = `).FindAllStringSubmatch(string(source), -1) {
		comment, name := m[1], m[2]
		if name == "RecordKind" {
			continue
		}
		require.Contains(t, types, name)
		for f := range types[name].Fields() {
			require.True(t, !f.IsExported() || strings.Contains(comment, f.Name), "the comment of %s omits %s", name, f.Name)
		}
		for f := range reflect.PointerTo(types[name]).Methods() {
			require.True(t, f.Name == "Error" || strings.Contains(comment, f.Name), "the comment of %s omits %s", name, f.Name)
		}
		delete(types, name)
	}
	require.Empty(t, types)
}
