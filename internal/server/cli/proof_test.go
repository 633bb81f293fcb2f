package cli

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
)

// A gateway's response is accepted only if its proof is valid, and proves every result that the response states.
func TestResponseMustStateTheProvenResult(t *testing.T) {
	c, encode := certtest.New("bank", 1), base64.StdEncoding.EncodeToString
	proof := fmt.Sprintf(`"proof": %q`, encode(c.Prove(5, "pay", "paid")))
	foreign := fmt.Sprintf(`"proof": %q`, encode(certtest.New("other", 1).Prove(5, "pay", "paid")))
	for fields, want := range map[string]string{
		proof: "",
		proof + `, "text": "paid", "base64": "cGFpZA=="`: "",
		proof + `, "proof_error": "late"`:                "",
		proof + `, "detail": "late"`:                     "",
		proof + `, "text": "void"`:                       "states another",
		proof + `, "base64": "dm9pZA=="`:                 "states another",
		proof + `, "text": "void", "Text": "paid"`:       "more than once",
		proof + `, "base64": "", "baſe64": "cGFpZA=="`:   "more than once",
		foreign + "," + proof:                            "more than once",
		foreign:                                          "cluster",
		`"proof_error": "late"`:                          `the error "late"`,
		`"text": "paid"`:                                 "?proof=true",
	} {
		_, err := ReadProof(c.Members, strings.NewReader("{"+fields+"}"))

		if want == "" {
			require.NoError(t, err, fields)
		} else {
			require.ErrorContains(t, err, want, fields)
		}
	}
}

// A reader would believe a value beside an answer's proof, and a correct gateway sends none.
func TestResponseToAChallengeHasOnlyAProof(t *testing.T) {
	proof, err := ReadAnswerProof(strings.NewReader(`{"proof": "cA=="}`))
	require.NoError(t, err)
	require.Equal(t, "p", string(proof))

	for _, beside := range []string{`"text": ""`, `"base64": ""`, `"Proof": "cQ=="`, `"proof_error": 1`} {
		_, err := ReadAnswerProof(strings.NewReader(`{"proof": "cA==", ` + beside + "}"))
		require.Error(t, err, beside)
	}
}
