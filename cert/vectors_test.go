package cert_test

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var (
	rewrite   = flag.Bool("rewrite", false, "add new vectors to testdata")
	mutations = flag.Int("mutations", 500, "how many mutated proofs TestJavaScript compares")
)

// vector is an element of the file that docs/proofs.md describes under "Test vectors".
type vector map[string]string

func (v vector) with(more vector) vector {
	maps.Copy(v, more)
	return v
}

type vectors struct {
	Clusters []vector `json:"clusters"`
	Proofs   []vector `json:"proofs"`

	members map[string]*cert.Members // by the name of the cluster
}

func (v *vectors) encode(t *testing.T) []byte {
	b, err := json.MarshalIndent(v, "", "  ")
	require.NoError(t, err)
	return append(b, '\n')
}

var errorNames = map[string]error{
	"malformed": cert.ErrMalformed, "cluster": cert.ErrCluster, "epoch": cert.ErrEpoch, "forged": cert.ErrForged, "too_few": cert.ErrTooFew,
}

// errorName returns what docs/proofs.md calls an error.
func errorName(t *testing.T, err error) string {
	for name, kind := range errorNames {
		if errors.Is(err, kind) {
			return name
		}
	}
	require.ErrorIs(t, err, cert.ErrMismatch)
	return "mismatch"
}

func unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		panic(err)
	}
	return b
}

// writeCluster returns the path of a new genesis.toml, which has an epochs.toml beside it unless that would be empty.
func writeCluster(t *testing.T, text, epochs string) string {
	file := filepath.Join(t.TempDir(), "genesis.toml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	if epochs != "" {
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(file), "epochs.toml"), []byte(epochs), 0o600))
	}
	return file
}

// verdict returns what Verify says about a proof.
func verdict(t *testing.T, m *cert.Members, proof []byte) vector {
	p, err := cert.Verify(m, proof)
	if err != nil {
		return vector{"error": errorName(t, err)}
	}
	v := vector{
		"epoch": fmt.Sprint(p.Epoch()), "block": fmt.Sprint(p.Block()), "request_digest": p.RequestDigest().Hex(),
		"operation": hex.EncodeToString(p.Operation()), "result": hex.EncodeToString(p.Result()),
	}
	if key := p.Client(); key != (message.PublicKey{}) {
		v["client"] = hex.EncodeToString(key[:])
	}
	return v
}

// add signs a draft, and adds it with the verdict of package cert.
func (v *vectors) add(t *testing.T, about vector, d *draft) {
	proof := d.encode(v.members[cmp.Or(d.signedFor, d.cluster)].Cluster())
	about["cluster"], about["proof"] = d.cluster, hex.EncodeToString(proof)
	v.Proofs = append(v.Proofs, about.with(verdict(t, v.members[d.cluster], proof)))
}

func withoutEmpty(v vector) vector {
	maps.DeleteFunc(v, func(_, value string) bool { return value == "" })
	return v
}

// generateClusters returns the clusters with these names, or all.
func generateClusters(t *testing.T, names ...string) *vectors {
	plain, err := cert.ReadMembers(writeCluster(t, genesisWith(""), ""))
	require.NoError(t, err)
	v := &vectors{members: make(map[string]*cert.Members)}
	for _, c := range clusterCases(plain.Cluster()) {
		if len(names) > 0 && !slices.Contains(names, c.name) {
			continue
		}
		about := withoutEmpty(vector{"name": c.name, "rule": c.rule, "genesis": c.genesis, "epochs": c.epochs})
		if m, err := cert.ReadMembers(writeCluster(t, c.genesis, c.epochs)); err != nil {
			require.NotEqual(t, valid, c.rule, "%s: %v", c.name, err)
			about["error"] = "genesis"
		} else {
			about["id"], v.members[c.name] = m.Cluster().Hex(), m
		}
		v.Clusters = append(v.Clusters, about)
	}
	return v
}

// generate returns all cases with the verdicts of package cert.
func generate(t *testing.T) *vectors {
	v := generateClusters(t)
	for _, c := range proofCases {
		d := newDraft(c.epoch)
		c.edit(d)
		v.add(t, withoutEmpty(vector{"name": c.name, "rule": c.rule}), d)
	}
	return v
}

// Every rule of docs/proofs.md has a vector, for which package cert returns the error that the page gives (spec X3,
// G13, D3).
func TestVectors(t *testing.T) {
	checkVectors(t, generate(t), documentedRules(t, ofResults...), "testdata/vectors.json")
}

// ofResults lists the sections of docs/proofs.md that have rules for the proofs of results.
var ofResults = []string{"Cluster id", "Verification"}

// documentedRules returns the error of each rule in some sections of docs/proofs.md.
func documentedRules(t *testing.T, titles ...string) map[string]string {
	page, err := os.ReadFile("../docs/proofs.md")
	require.NoError(t, err)
	rules := map[string]string{valid: ""}
	for section := range strings.SplitSeq(string(page), "\n## ") {
		title, text, _ := strings.Cut(section, "\n")
		if !slices.Contains(titles, title) {
			continue
		}
		for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\| `(\\w+)` \\|").FindAllStringSubmatch(text, -1) {
			rules[row[1]] = row[2]
		}
	}
	return rules
}

// checkVectors compares the vectors with the documented rules, and with their file.
func checkVectors(t *testing.T, all *vectors, documented map[string]string, file string) {
	tested, names := make(map[string]string), make(map[string]bool)
	for _, v := range slices.Concat(all.Clusters, all.Proofs) {
		assert.Equal(t, documented[v["rule"]], v["error"], v["name"])
		assert.NotContains(t, names, v["name"])
		tested[v["rule"]], names[v["name"]] = v["error"], true
	}
	require.Equal(t, documented, tested)

	stored, err := os.ReadFile(file)
	require.NoError(t, err)
	checkFrozen(t, all, stored)
	switch {
	case t.Failed(), bytes.Equal(stored, all.encode(t)):
	case *rewrite:
		require.NoError(t, os.WriteFile(file, all.encode(t), 0o644))
	default:
		t.Errorf("%s lacks new cases; run this test with -rewrite", file)
	}
}

// checkFrozen requires that each stored case remains as it is. Users keep proofs, and run verifiers of older releases.
func checkFrozen(t *testing.T, all *vectors, stored []byte) {
	var frozen vectors
	require.NoError(t, json.Unmarshal(stored, &frozen))
	current := slices.Concat(all.Clusters, all.Proofs)
	for _, old := range slices.Concat(frozen.Clusters, frozen.Proofs) {
		if !slices.ContainsFunc(current, func(v vector) bool { return maps.Equal(v, old) }) {
			t.Errorf("the case %q has changed or is gone; that needs a new version of the format", old["name"])
		}
	}
}

// NewMembers accepts the same proofs as ReadMembers does without an epochs.toml.
func TestVectorsWithNewMembers(t *testing.T) {
	all := generate(t)
	for _, c := range all.Clusters {
		if c["error"] != "" || c["epochs"] != "" {
			continue
		}
		g, _, err := genesis.Read(writeCluster(t, c["genesis"], ""), nil, nil)
		require.NoError(t, err)
		members, err := cert.NewMembers(g)
		require.NoError(t, err)
		for _, p := range all.Proofs {
			if p["cluster"] == c["name"] {
				assert.Equal(t, p["error"], verdict(t, members, unhex(p["proof"]))["error"], p["name"])
			}
		}
	}
}

// mutated returns a draft with the edits of up to three cases, which tests the order of the rules. Half of the drafts
// are also damaged after they are signed.
func mutated(seed int) *draft {
	rng := rand.New(rand.NewPCG(uint64(seed), 0))
	d, edits := newDraft(rng.IntN(4)), 1+rng.IntN(3)
	if seed%2 == 0 {
		edits--
		d.tamper = func(b []byte) []byte {
			at := rng.IntN(len(b))
			end := min(len(b), at+[]int{1, 4, 68, len(b)}[rng.IntN(4)])
			switch rng.IntN(6) {
			case 0:
				return slices.Delete(b, at, end)
			case 1:
				return slices.Concat(b[:end], b[at:])
			case 2:
				clear(b[at:end])
			default:
				b[at] ^= 1 << rng.IntN(8)
			}
			return b
		}
	}
	for range edits {
		proofCases[rng.IntN(len(proofCases))].edit(d)
	}
	return d
}

// The package in verifier/ passes its linter and its tests, and agrees with this one on vectors and mutated proofs.
func TestJavaScript(t *testing.T) {
	longtest.Only(t)
	dir, all := npmtest.Install(t, "../verifier"), generate(t)
	outcomes := make(map[string]int)
	for seed := range *mutations {
		v := vector{"name": fmt.Sprint("seed ", seed)}
		all.add(t, v, mutated(seed))
		outcomes[cmp.Or(v["error"], "valid")]++
	}
	t.Log(outcomes)
	require.Len(t, outcomes, len(errorNames)+1, "the mutations must reach every outcome")
	file := filepath.Join(dir, "vectors.json")
	require.NoError(t, os.WriteFile(file, all.encode(t), 0o600))
	t.Setenv("VECTORS", file)
	envelopes, err := filepath.Abs("../state/signed/testdata/vectors.json")
	require.NoError(t, err)
	t.Setenv("ENVELOPES", envelopes)

	npmtest.Run(t, dir, "run", "lint")
	require.Contains(t, npmtest.Run(t, dir, "test"), fmt.Sprint(len(all.Proofs), " proofs"))
}
