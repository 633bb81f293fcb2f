package main

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

// proofVectors has the clusters and proofs of the test vectors, by name.
type proofVectors map[string]map[string]string

func readProofVectors(t *testing.T) proofVectors { return readVectorFile(t, "vectors.json") }

// readVectorFile also changes into an empty directory.
func readVectorFile(t *testing.T, name string) proofVectors {
	b, err := os.ReadFile("../../cert/testdata/" + name)
	require.NoError(t, err)
	var file struct{ Clusters, Proofs []map[string]string }
	require.NoError(t, json.Unmarshal(b, &file))
	vectors := make(proofVectors)
	for _, v := range append(file.Clusters, file.Proofs...) {
		vectors[v["name"]] = v
	}
	t.Chdir(t.TempDir())
	return vectors
}

// write writes a proof to receipt.proof, and the files of its cluster. It returns the proof.
func (v proofVectors) write(t *testing.T, name string) []byte {
	require.Contains(t, v, name)
	proof, err := hex.DecodeString(v[name]["proof"])
	require.NoError(t, err)
	cluster := v[v[name]["cluster"]]
	require.NoError(t, os.WriteFile("receipt.proof", proof, 0o600))
	require.NoError(t, os.WriteFile("genesis.toml", []byte(cluster["genesis"]), 0o600))
	require.NoError(t, os.RemoveAll("epochs.toml"))
	if cluster["epochs"] != "" {
		require.NoError(t, os.WriteFile("epochs.toml", []byte(cluster["epochs"]), 0o600))
	}
	return proof
}

// verifyReceipt checks the exit status of 'twothirds verify', and returns its output or its error.
func verifyReceipt(t *testing.T, status int, flags ...string) string {
	t.Helper()
	var out bytes.Buffer
	root := rootCommand()
	root.SetOut(&out)
	root.SetArgs(append([]string{"verify", "receipt.proof", "--genesis", "genesis.toml"}, flags...))
	err := root.Execute()
	if status == 0 {
		require.NoError(t, err)
		return out.String()
	}
	var exit *cli.ExitError
	require.ErrorAs(t, err, &exit)
	require.Equal(t, status, exit.Code)
	require.Empty(t, out.String(), "nothing of a refused proof is printed as proven")
	return err.Error()
}

func TestVerifyPrintsWhatIsProven(t *testing.T) {
	vectors := readProofVectors(t)
	proof, v := vectors.write(t, "epoch 3"), vectors["epoch 3"]
	want := fmt.Sprintf(`{"cluster": %q, "epoch": 3, "block": 968, "client": %q, "request_digest": %q, "operation": "bG9jayBkYg==", "result": "MzM=",
		"power": 2, "total_power": 4, "quorum": false}`,
		vectors["plain"]["id"], v["client"], v["request_digest"])
	require.JSONEq(t, want, verifyReceipt(t, 0, "--json"))
	out, _ := piped(t, 0, base64.StdEncoding.EncodeToString(proof)+" \r\n", "verify - --genesis genesis.toml --json")
	require.JSONEq(t, want, out)

	vectors.write(t, "a binary operation and result")
	require.Contains(t, verifyReceipt(t, 0), `operation  "\x00\xff\n"`+"\n"+`result     "\x1b[2J\x80"`)

	vectors.write(t, "clients do not sign")
	require.Contains(t, verifyReceipt(t, 0), "client     unknown")
	require.NotContains(t, verifyReceipt(t, 0, "--json"), "client")
}

func TestVerifyComparesTheOperation(t *testing.T) {
	readProofVectors(t).write(t, "epoch 0")
	for operation, status := range map[string]int{"lock db": 0, "lock db\n": 1, "lock": 1, "": 1} {
		require.NoError(t, os.WriteFile("op", []byte(operation), 0o600))
		require.Contains(t, verifyReceipt(t, status, "--operation", operation), `"lock db"`)
		require.Contains(t, verifyReceipt(t, status, "--operation-file", "op"), `"lock db"`)
	}
	require.Contains(t, verifyReceipt(t, 2, "--operation-file", ""), "--operation-file")
}

func TestVerifyRequiresAQuorum(t *testing.T) {
	vectors := readProofVectors(t)
	vectors.write(t, "epoch 0")
	require.Contains(t, verifyReceipt(t, 0), "voting power 2 of 4, which is more than f, but no quorum")
	require.Contains(t, verifyReceipt(t, 1, "--quorum"), "voting power 2, but 3 is needed")
	vectors.write(t, "more votes than needed")
	require.Contains(t, verifyReceipt(t, 0, "--quorum"), "which is a quorum")
}

func TestVerifyEscapesUnknownKeys(t *testing.T) {
	vectors := readProofVectors(t)
	for _, file := range []string{"genesis.toml", "epochs.toml"} {
		vectors.write(t, "epoch 0")
		require.NoError(t, os.WriteFile(file, []byte(`"\u001b[2J" = 1`), 0o600))
		require.Contains(t, verifyReceipt(t, 2), `unknown key "\x1b[2J"`)
	}
}

func TestVerifyRefusesInvalidProofs(t *testing.T) {
	longtest.Slow(t)
	vectors := readProofVectors(t)
	for name, why := range map[string]string{"no bytes": "it is empty", "a changed result": "forged", "retired keys of epoch 1": "retired keys"} {
		vectors.write(t, name)
		require.Contains(t, verifyReceipt(t, 1), why)
	}
	require.NoError(t, os.WriteFile("receipt.proof", []byte(`{"proof": ""}`), 0o600))
	require.Contains(t, verifyReceipt(t, 1), "?proof=true")
	require.NoError(t, os.Truncate("receipt.proof", cli.ProofBytesMax+1))
	require.Contains(t, verifyReceipt(t, 1), "longer than")
}

func TestVerifyReadsTheGatewaysResponse(t *testing.T) {
	proof := base64.StdEncoding.EncodeToString(readProofVectors(t).write(t, "epoch 3"))
	for result, status := range map[string]int{`"text": "33"`: 0, `"base64": "MzM="`: 0, `"text": "34"`: 1, `"text": ""`: 1, `"base64": ""`: 1} {
		response := fmt.Appendf(nil, "\ufeff{%s, \"proof\": %q}\r\n", result, proof)
		require.NoError(t, os.WriteFile("receipt.proof", response, 0o600))
		require.Contains(t, verifyReceipt(t, status), `"33"`)
	}
}
