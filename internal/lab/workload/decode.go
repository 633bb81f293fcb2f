package workload

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var decoders = map[string]func(line []byte) ([]byte, error){
	"text":   decodeText,
	"hex":    func(line []byte) ([]byte, error) { return hex.AppendDecode(nil, bytes.TrimSpace(line)) },
	"base64": func(line []byte) ([]byte, error) { return base64.StdEncoding.AppendDecode(nil, bytes.TrimSpace(line)) },
}

// decodeText rejects the signs of another encoding or line ending. An application accepts any bytes, so a run would
// otherwise pass although all its operations were invalid.
func decodeText(line []byte) ([]byte, error) {
	if i := bytes.IndexAny(line, "\x00\r"); i >= 0 {
		return nil, fmt.Errorf("not a line of text, because it contains %q; "+
			"save it as UTF-8 with LF or CRLF line endings, or use --encoding hex for binary data", line[i])
	}
	return bytes.Clone(line), nil
}

// asUTF8 converts r if it begins with the byte-order mark of UTF-16, which Windows shells write.
func asUTF8(r io.Reader) io.Reader {
	b := bufio.NewReader(r)
	// BOMOverride waits for three bytes, which would hold back a program's short first line.
	if first, err := b.Peek(1); err != nil || first[0] < 0xfe {
		return b
	}
	return transform.NewReader(b, unicode.BOMOverride(transform.Nop))
}
