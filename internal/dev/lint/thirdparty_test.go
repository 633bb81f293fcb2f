package lint

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The rule: each third-party module stays in the packages that need it, so that a program that imports the protocol
// does not pay for the dependencies of the gateway. Such a program also downloads what the tests of its packages
// import, so a test that needs a large module belongs in internal/dev/heavytests.

// testLibraries may be imported by any test.
var testLibraries = []string{"github.com/stretchr/testify", "pgregory.net/rapid", "github.com/cockroachdb/datadriven", "go.uber.org/goleak"}

// thirdParties lists the directories that may import each path, and those in which only tests may.
var thirdParties = map[string]struct{ users, tests []string }{
	"github.com/HdrHistogram/hdrhistogram-go":  {users: []string{"benchmarks"}},
	"github.com/anishathalye/porcupine":        {users: []string{"adversary"}},
	"github.com/cockroachdb/pebble/v2":         {users: []string{"internal/store/statedb"}, tests: []string{"state", "internal/dev/replicasim"}},
	"github.com/cosmos/gogoproto":              {users: []string{"pbft/wire"}},
	"github.com/fxamacker/cbor/v2":             {users: []string{"state/table"}},
	"github.com/google/orderedcode":            {users: []string{"state/table"}},
	"github.com/klauspost/reedsolomon":         {users: []string{"internal/protocol/dispersal"}},
	"github.com/oasisprotocol/curve25519-voi":  {users: []string{"crypto"}, tests: []string{"internal/base/signing"}},
	"github.com/pelletier/go-toml/v2":          {users: []string{"internal/base/configfile", "internal/server/refound"}, tests: []string{"clock", "internal/server/setup"}},
	"github.com/petermattis/goid":              {users: []string{"pbft/internal/goroutine"}},
	"github.com/prometheus/client_golang":      {users: []string{"metrics", "httpgateway", "state", "internal/server/setup"}, tests: []string{"internal/dev/guides"}},
	"github.com/prometheus/client_model":       {users: []string{"state/statetest", "internal/server/setup"}},
	"github.com/santhosh-tekuri/jsonschema/v6": {tests: []string{"httpgateway"}},
	"github.com/spf13/cobra":                   {users: []string{"cmd", "state", "internal/server/cli", "internal/server/history", "internal/lab/inject"}},
	"github.com/tidwall/btree/v2":              {users: []string{"internal/store/statedb"}},
	"github.com/tidwall/redcon":                {users: []string{"examples"}},
	"github.com/zeebo/blake3":                  {tests: []string{"state", "internal/base/longhash", "internal/store/statedb"}},
	"go.etcd.io/bbolt":                         {users: []string{"httpgateway"}},
	"go.yaml.in/yaml/v4":                       {tests: []string{"cmd"}},
	"golang.org/x/exp/trace":                   {tests: []string{"internal/dev/syscalls"}},
	"golang.org/x/sys":                         {users: []string{"clock", "storage", "transport", "internal/server/interrupt", "internal/lab/harness"}},
	"golang.org/x/text":                        {users: []string{"internal/base/configfile", "internal/lab/workload", "internal/server/history", "state/internal/decode"}},
	"gonum.org/v1/plot":                        {users: []string{"benchmarks/report"}},
	"google.golang.org/protobuf":               {users: []string{"internal/server/setup"}},
	"lukechampine.com/blake3":                  {users: []string{"internal/base/longhash", "internal/store/statedb", "adversary"}},
}

// mayImport reports whether f may import a package of a third party.
func mayImport(f *file, target string) bool {
	for path, allowed := range thirdParties {
		if inside(target, path) {
			return insideAny(f.dir(), allowed.users) || forTests(f) && insideAny(f.dir(), allowed.tests)
		}
	}
	return forTests(f) && insideAny(target, testLibraries)
}

func checkThirdParties(f *file) (found []finding) {
	for _, spec := range f.ast.Imports {
		target := imported(spec)
		if target != "" && !inside(target, module) && !mayImport(f, target) {
			found = append(found, at(spec, "%s is not listed in thirdParties as a user of %s", f.dir(), target))
		}
	}
	return found
}

func TestThirdParties(t *testing.T) {
	importers := make(map[string][]string) // by the keys of thirdParties
	for _, f := range goFiles(t) {
		report(t, checkThirdParties(f))
		for _, spec := range f.ast.Imports {
			target := imported(spec)
			for path := range thirdParties {
				if inside(target, path) {
					importers[path] = append(importers[path], f.dir())
				}
			}
		}
	}
	for path, allowed := range thirdParties {
		for _, entry := range slices.Concat(allowed.users, allowed.tests) {
			used := slices.ContainsFunc(importers[path], func(dir string) bool { return inside(dir, entry) })
			assert.True(t, used, "%s does not import %s, so remove it from thirdParties", entry, path)
		}
	}
}

func TestThirdPartiesNotice(t *testing.T) {
	for _, c := range []struct {
		file, imports string
		allowed       bool
	}{
		{"pbft/a.go", "slices", true},
		{"pbft/a.go", "github.com/spf13/cobra", false},
		{"cmd/twothirds/a.go", "github.com/spf13/cobra", true},
		{"state/a.go", "github.com/cockroachdb/pebble/v2/vfs", false},
		{"state/a_test.go", "github.com/cockroachdb/pebble/v2/vfs", true},
		{"storage/wal/a_test.go", "github.com/cockroachdb/pebble/v2/vfs", false},
		{"storage/wal/a.go", "golang.org/x/sys/unix", true},
		{"storage/wal/a.go", "golang.org/x/system", false},
		{"pbft/a.go", "github.com/stretchr/testify/require", false},
		{"storage/storagetest/a.go", "github.com/stretchr/testify/require", true},
		{"crypto/a.go", "github.com/oasisprotocol/curve25519-voi/curve", true},
		{"crypto/a.go", "github.com/cometbft/cometbft/crypto/ed25519", false},
	} {
		found := checkThirdParties(importing(t, c.file, c.imports))
		assert.Equal(t, c.allowed, len(found) == 0, "%s imports %s", c.file, c.imports)
	}
}
