// Package configfile reads and writes TOML files, reads JSON files, and parses the addresses, paths and sizes in them.
//
// It accepts a byte-order mark, UTF-16 with such a mark, CRLF, and keys in another case. An Error gives the file, the
// line and the key of a mistake.
package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// The limits on the size of a file. Open refuses a larger one.
const (
	Small = 4 << 20  // a genesis with the most members and the largest initial data takes 2 MB in UTF-16
	Large = 64 << 20 // for files that grow with time or with the clients; the result of a one-hour benchmark takes 5 MB
)

// Error describes a mistake in an input file.
type Error struct {
	File string // "" if the text came from elsewhere
	Line int    // 0 if the error concerns the whole file
	What string // the message, including the key

	Cause error // what the system has answered to the setting, or nil
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Error implements error. It cuts the middle out of a message that repeats a very long value.
func (e *Error) Error() string {
	at := e.File
	if e.Line > 0 {
		at = strings.TrimPrefix(fmt.Sprintf("%s, line %d", at, e.Line), ", ")
	}
	what := e.What
	if len(what) > 1500 {
		what = strings.ToValidUTF8(what[:200]+" ... "+what[len(what)-200:], "")
	}
	return strings.TrimPrefix(at+": "+what, ": ")
}

// Open reads a file of at most limit bytes.
func Open(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist: %w", name, fs.ErrNotExist)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if int64(len(b)) > limit {
		return nil, &Error{File: name, What: fmt.Sprintf("the file is larger than the limit of %d MiB; check that it is the right one", limit>>20)}
	}
	return b, err
}

// CheckRegular returns an error if a file exists and is not regular. Call it before Open unless the user has named the
// file, because a pipe or a device in somebody else's directory may never end.
func CheckRegular(name string) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return &Error{File: name, What: "expected a regular file, but this is a directory, a pipe or a device"}
	}
	return nil
}

// Text converts the content of the named file to UTF-8 without a byte-order mark. It replaces CRLF by LF, so that a
// string of several lines, which may be part of a cluster id, is the same on all systems.
func Text(name string, b []byte) (string, error) {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	text := strings.TrimLeft(string(decoded), "\ufeff") // concatenated files can have several
	var what string
	switch {
	case bytes.Contains(decoded, []byte{0}):
		what = "found a zero byte, so the file is incomplete or not UTF-8; if it is UTF-16 without a byte-order mark, " +
			"convert it with: iconv -f UTF-16LE -t UTF-8 <OLD >NEW (or with UTF-16BE, if its first byte is zero)"
	case err != nil || !utf8.ValidString(text) || !utf8.Valid(b) && len(b)%2 > 0: // the last is half a character of UTF-16
		what = "the file is truncated or not UTF-8; save it as UTF-8"
	case strings.Count(text, "\r") > 2*strings.Count(text, "\n"): // some tools write CR CR LF
		what = `its lines end in a carriage return alone; save the file as UTF-8, and convert it with: tr '\r' '\n' <OLD >NEW`
	default:
		return strings.ReplaceAll(text, "\r\n", "\n"), nil
	}
	return "", &Error{File: name, What: what}
}
