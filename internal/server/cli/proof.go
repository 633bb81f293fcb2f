package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// ProofBytesMax is the size beyond which an input is refused. It is far above that of any proof, even in base64.
const ProofBytesMax = 64 << 20

// ReadProof reads and verifies the proof of a result. A reader would also believe the result beside the proof in a
// response of the HTTP gateway, so that must be the proven one.
func ReadProof(members *cert.Members, in io.Reader) (*cert.Proof, error) {
	r, err := readResponse(in)
	if err != nil {
		return nil, err
	}
	proof, err := cert.Verify(members, r.Proof)
	if err != nil {
		return nil, err
	}
	if r.Text != nil && *r.Text != string(proof.Result()) || r.Base64 != nil && !bytes.Equal(r.Base64, proof.Result()) {
		return nil, fmt.Errorf("it proves the result %.200q, but the response states another", proof.Result())
	}
	return proof, nil
}

// ReadAnswerProof returns the bytes of an answer's proof, which the caller must verify.
func ReadAnswerProof(in io.Reader) ([]byte, error) {
	r, err := readResponse(in)
	if err != nil {
		return nil, err
	}
	if r.Text != nil || r.Base64 != nil {
		return nil, fmt.Errorf("%w: the response states a value beside its proof, unlike that to a query with a challenge", cert.ErrMalformed)
	}
	return r.Proof, nil
}

// response is a response of the HTTP gateway, or a bare proof.
type response struct {
	Text       *string `json:"text"`
	Base64     []byte  `json:"base64"`
	Proof      []byte  `json:"proof"`
	ProofError string  `json:"proof_error"`
	Detail     any     `json:"detail"` // of a problem; beside a proof, any value is ignored
}

// readResponse takes a proof in any of its forms. A binary proof is never valid base64, because of its version byte.
func readResponse(in io.Reader) (*response, error) {
	b, err := io.ReadAll(io.LimitReader(in, ProofBytesMax+1))
	if err != nil {
		return nil, err
	}
	if len(b) > ProofBytesMax {
		return nil, fmt.Errorf("%w: it is longer than %d MiB", cert.ErrMalformed, ProofBytesMax>>20)
	}
	if text, err := configfile.Text("", b); err == nil { // a Windows shell saves text as UTF-16
		text = strings.TrimSpace(text)
		if strings.HasPrefix(text, "{") {
			return parseResponse(text)
		}
		if decoded, err := base64.StdEncoding.DecodeString(text); err == nil {
			b = decoded
		}
	}
	return &response{Proof: b}, nil
}

func parseResponse(text string) (*response, error) {
	var r response
	switch err := json.Unmarshal([]byte(text), &r); {
	case err != nil:
		return nil, fmt.Errorf("%w: it is not a response of the HTTP gateway: %w", cert.ErrMalformed, err)
	case max(occurrences(text, "text"), occurrences(text, "base64"), occurrences(text, "proof")) > 1:
		return nil, fmt.Errorf("%w: the response states its result or its proof more than once", cert.ErrMalformed)
	case len(r.Proof) == 0 && r.ProofError != "":
		return nil, fmt.Errorf("%w: the response has no proof, but the error %.200q", cert.ErrMalformed, r.ProofError)
	case len(r.Proof) == 0 && r.Detail != nil:
		return nil, fmt.Errorf("%w: the response has no proof, but the error %.200q", cert.ErrMalformed, fmt.Sprint(r.Detail))
	case len(r.Proof) == 0:
		return nil, fmt.Errorf("%w: the response has no proof; submit operations with ?proof=true, and queries with ?challenge=HEX", cert.ErrMalformed)
	}
	return &r, nil
}

// occurrences counts the keys of a valid JSON object that equal name, in any case. Package json keeps the last of
// such keys, whereas another reader may believe the first.
func occurrences(object, name string) (n int) {
	d := json.NewDecoder(strings.NewReader(object))
	_, _ = d.Token() // the opening brace
	for d.More() {
		token, _ := d.Token()
		if key, _ := token.(string); strings.EqualFold(key, name) {
			n++
		}
		_ = d.Decode(new(json.RawMessage))
	}
	return n
}
