package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"maps"

	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
)

// Read implements rpc.Backend. It compares the texts of the replicas' results without decoding them, so it needs no
// code for a route, and a large result costs little more than its size.
func (g *gateway) Read(ctx context.Context, c rpc.Read) (any, error) {
	q := question[verbatim]{method: c.Method, params: args{}, stable: c.Scope != rpc.Mempool, forms: func(v verbatim) []verbatim {
		if c.Scope == rpc.Genesis { // its app_state may have any key
			return []verbatim{v.form(false)}
		}
		return []verbatim{v.form(false), v.form(true)}
	}}
	q.uneven = c.UsesIndex()
	maps.Copy(q.params, c.Params)
	lead, hasHeight := c.Scope.Lead()
	if hasHeight && c.Height == 0 { // replicas under load are rarely at the same height
		status, err := g.Status(ctx)
		if err != nil {
			return nil, err
		}
		c.Height = max(status.SyncInfo.LatestBlockHeight+lead, 1)
	}
	if hasHeight {
		q.params["height"] = c.Height
	}
	res, err := agree(ctx, g, q)
	if err != nil {
		return nil, err
	}
	g.raiseFloor(c.Height - lead)
	if !res.bare {
		return json.RawMessage(res.text), nil
	}
	var text bytes.Buffer
	res.write(&text)
	return json.RawMessage(text.Bytes()), nil
}

// verbatim is a result that is not decoded. It is known to be JSON only once f+1 replicas have sent it.
type verbatim struct {
	Sum []byte // of what write writes; agree compares only exported fields

	text []byte
	bare bool // the varying strings are replaced
}

// cut takes the result from a reply, and reports whether that has one.
func (v *verbatim) cut(reply []byte) bool {
	rest, begins := bytes.CutPrefix(reply, []byte(`{"jsonrpc":"2.0","id":0,"result":`))
	text, ends := bytes.CutSuffix(rest, []byte("}\n"))
	v.text = text
	return begins && ends
}

func (v *verbatim) form(bare bool) verbatim {
	f, sum := verbatim{text: v.text, bare: bare}, sha256.New()
	f.write(sum)
	f.Sum = sum.Sum(nil)
	return f
}

// varying has the keys of the strings in which correct replicas may differ, and what replaces each. A replica lacks the
// hash of the last results in the first height that it has.
var varying = map[string][]byte{"log": []byte(leftOut("the log and the info")), "info": nil, "last_results_hash": nil}

// write writes the result to a writer that cannot fail.
func (v *verbatim) write(w io.Writer) {
	written := 0
	for at := 0; v.bare && at < len(v.text); {
		open := nextQuote(v.text, at)
		end := nextQuote(v.text, open+1)
		at = end + 1
		if !bytes.HasPrefix(v.text[end:], []byte(`":"`)) {
			continue
		}
		if replacement, ok := varying[string(v.text[open+1:end])]; ok {
			_, _ = w.Write(v.text[written : end+3])
			_, _ = w.Write(replacement)
			written = nextQuote(v.text, end+3)
			at = written + 1
		}
	}
	_, _ = w.Write(v.text[written:])
}

// nextQuote returns the index of the first quote from i on that is not escaped, or the length of the text.
func nextQuote(text []byte, i int) int {
	for ; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return min(i, len(text))
}
