package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVerifyTakesNoAnswerForAResult(t *testing.T) {
	vectors := readVectorFile(t, "reads.json")
	proof := vectors.write(t, "an answer")
	text := base64.StdEncoding.EncodeToString(proof)
	for _, form := range []string{string(proof), text, fmt.Sprintf(`{"proof": %q}`, text)} {
		require.NoError(t, os.WriteFile("receipt.proof", []byte(form), 0o600))
		for _, flags := range [][]string{nil, {"--json", "--quorum"}, {"--answer=false"}, {"--operation", "balance ann"}} {
			require.Contains(t, verifyReceipt(t, 1, flags...), "it is about a read")
		}
		require.Contains(t, verifyReceipt(t, 0, "--answer"), `answer     "40"`)
	}

	root := rootCommand()
	root.SetOut(io.Discard)
	root.SetArgs(strings.Fields("verify receipt.proof --genesis genesis.toml --answer --operation pay"))
	require.ErrorContains(t, root.Execute(), "operation")

	vectors.write(t, "the proof of a result")
	verifyReceipt(t, 0)
	require.Contains(t, verifyReceipt(t, 1, "--query", "lock db"), "it is about the result of an operation")
}

func TestVerifySaysWhatItHasNotChecked(t *testing.T) {
	vectors := readVectorFile(t, "reads.json")
	vectors.write(t, "an answer")
	v := vectors["an answer"]
	require.NoError(t, os.WriteFile("query", []byte("balance ann"), 0o600))

	require.NotContains(t, verifyReceipt(t, 0, "--challenge", v["challenge"], "--query-file", "query"), "not checked")
	require.Contains(t, verifyReceipt(t, 0, "--challenge", v["challenge"]), "The query was not checked")
	require.Contains(t, verifyReceipt(t, 0, "--query", "balance ann"), "The challenge was not checked")
	require.Contains(t, verifyReceipt(t, 1, "--query", ""), `it proves the query "balance ann"`)
	require.Contains(t, verifyReceipt(t, 1, "--challenge", strings.Repeat("1", 64)), "another challenge")
	require.Contains(t, verifyReceipt(t, 2, "--challenge", ""), "64 hexadecimal digits")
	want := fmt.Sprintf(`{"cluster": %q, "epoch": 0, "client": %q, "challenge": %q, "challenge_checked": false,
		"query": "YmFsYW5jZSBhbm4=", "query_checked": true, "status": "answered", "answer": "NDA="}`,
		vectors["plain"]["id"], v["client"], v["challenge"])
	require.JSONEq(t, want, verifyReceipt(t, 0, "--json", "--query-file", "query"))
}

func TestVerifyPrintsOnlyProvedAnswers(t *testing.T) {
	vectors := readVectorFile(t, "reads.json")
	proof := vectors.write(t, "a refusal")
	require.Contains(t, verifyReceipt(t, 0, "--answer"), `no answer  refused "no such account"`)
	require.NotContains(t, verifyReceipt(t, 0, "--answer", "--json"), "answer")

	response := fmt.Appendf(nil, `{"text": "5000", "proof": %q}`, base64.StdEncoding.EncodeToString(proof))
	require.NoError(t, os.WriteFile("receipt.proof", response, 0o600))
	require.Contains(t, verifyReceipt(t, 1, "--answer"), "beside its proof")

	for name, why := range map[string]string{"a range": "events", "a changed answer": "forged", "an answer of retired keys": "retired keys"} {
		vectors.write(t, name)
		require.Contains(t, verifyReceipt(t, 1, "--answer"), why)
	}
}

func TestVerifyQuotesTheGatewaysProblem(t *testing.T) {
	readVectorFile(t, "reads.json").write(t, "an answer")
	problem := `{"type": "/problems/unauthorized", "status": 401, "detail": "the token is wrong"}`
	require.NoError(t, os.WriteFile("receipt.proof", []byte(problem), 0o600))

	require.Contains(t, verifyReceipt(t, 1, "--answer"), `no proof, but the error "the token is wrong"`)
}
