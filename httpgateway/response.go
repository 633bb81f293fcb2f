package httpgateway

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"
)

// response is a problem, or the bytes of a result, an answer or an event. The JSON keys are those of the key store.
type response struct {
	Problem  *problem `json:"problem,omitempty"`
	Data     []byte   `json:"data,omitempty"`
	Proof    []byte   `json:"proof,omitempty"`
	Unproven string   `json:"unproven,omitempty"` // why a proof that was asked for is missing

	proofOnly bool
}

// onlyProof returns the response of a certified read, whose data is inside its proof.
func onlyProof(proof []byte) response { return response{Proof: proof, proofOnly: true} }

func (r response) size() int { return len(r.Data) + len(r.Proof) }

// wholeBytesMax is the size up to which a response is encoded before it is sent. It then takes one or two system calls,
// instead of one for every 4 KiB and another for the end.
const wholeBytesMax = 64 << 10

// line returns what encode writes, or nil if the response is long or escapes would multiply its memory.
func (r response) line() []byte {
	if r.size() > wholeBytesMax {
		return nil
	}
	if r.proofOnly {
		return proofLine(r.Proof)
	}
	b := make(fixedBuffer, 0, r.size()*4/3+32) // enough for base64, and for most text
	r.encode(&b)
	return b
}

// proofLine encodes a proof without an intermediate buffer.
func proofLine(proof []byte) []byte {
	const prefix, suffix = `{"proof":"`, `"}` + "\n"
	b := make([]byte, 0, len(prefix)+base64.StdEncoding.EncodedLen(len(proof))+len(suffix))
	b = append(b, prefix...)
	b = base64.StdEncoding.AppendEncode(b, proof)
	return append(b, suffix...)
}

// fixedBuffer becomes nil when it overflows.
type fixedBuffer []byte

// Write implements io.Writer.
func (b *fixedBuffer) Write(p []byte) (int, error) {
	if len(*b)+len(p) > cap(*b) {
		*b = nil
		return 0, io.ErrShortBuffer
	}
	*b = append(*b, p...)
	return len(p), nil
}

// encode writes a response without a problem as one line of JSON, in which HTML and line breaks are escaped. It works
// in pieces, because the line can be six times as long as the data. Errors show when w is flushed.
func (r response) encode(w io.Writer) {
	if r.proofOnly {
		writeBase64(w, `{"proof":`, r.Proof)
		fmt.Fprint(w, "}\n")
		return
	}
	if utf8.Valid(r.Data) {
		writeText(w, `{"text":`, r.Data)
	} else {
		writeBase64(w, `{"base64":`, r.Data)
	}
	if r.Proof != nil {
		writeBase64(w, `,"proof":`, r.Proof)
	}
	if r.Unproven != "" {
		writeText(w, `,"proof_error":`, []byte(r.Unproven))
	}
	fmt.Fprint(w, "}\n")
}

// textPiece lets encoding/json escape bytes without a copy.
type textPiece struct{ text []byte }

// MarshalText implements encoding.TextMarshaler.
func (p *textPiece) MarshalText() ([]byte, error) { return p.text, nil }

func writeText(w io.Writer, prefix string, text []byte) {
	fmt.Fprint(w, prefix, `"`)
	piece, quoted := new(textPiece), new(bytes.Buffer)
	encoder := json.NewEncoder(quoted)
	for len(text) > 0 {
		n := min(len(text), 1024)
		for n < len(text) && !utf8.RuneStart(text[n]) {
			n++
		}
		piece.text, text = text[:n], text[n:]
		quoted.Reset()
		_ = encoder.Encode(piece)
		escaped := quoted.Bytes()[1 : quoted.Len()-2] // without the quotation marks and the line break
		if _, err := w.Write(escaped); err != nil {
			return
		}
	}
	fmt.Fprint(w, `"`)
}

func writeBase64(w io.Writer, prefix string, data []byte) {
	fmt.Fprint(w, prefix, `"`)
	e := base64.NewEncoder(base64.StdEncoding, w)
	_, _ = e.Write(data)
	_ = e.Close()
	fmt.Fprint(w, `"`)
}
