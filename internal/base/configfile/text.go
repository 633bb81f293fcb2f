// Package configfile parses TOML and JSON input files, and the addresses, paths, sizes and durations in them.
//
// It accepts unambiguous variations: byte-order marks, UTF-16, any line ending, and TOML keys in another case. It
// rejects everything else with an Error that gives the file, line and key, and says what to write instead.
package configfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// sizeMax limits how much is read if a path names the wrong file. The result of a one-hour benchmark takes 5 MB.
const sizeMax = 64 << 20

// Error describes a mistake in an input file.
type Error struct {
	File string // "" if the text came from elsewhere
	Line int    // 0 if the error concerns the whole file
	What string // the message, including the key

	Cause error // what the system has answered to the setting, or nil
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Error implements error.
func (e *Error) Error() string {
	at := e.File
	if e.Line > 0 {
		at = strings.TrimPrefix(fmt.Sprintf("%s, line %d", at, e.Line), ", ")
	}
	if at == "" {
		return e.What
	}
	return at + ": " + e.What
}

// Open reads a file of at most 64 MiB.
func Open(name string) ([]byte, error) {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s does not exist: %w", name, fs.ErrNotExist)
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, &Error{File: name, What: "expected a file, but this is a directory"}
	case info.Size() > sizeMax:
		return nil, &Error{File: name, What: fmt.Sprintf("the file is too large: %d bytes, the limit is %d", info.Size(), sizeMax)}
	}
	return os.ReadFile(name)
}

// CheckRegular returns an error if a file exists and is not regular. Call it before Open unless the user has named the
// file, because a pipe or a device in somebody else's directory may never end.
func CheckRegular(name string) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return &Error{File: name, What: "expected a regular file, but this is a directory, a pipe or a device"}
	}
	return nil
}

// Text converts the content of a file to UTF-8 with "\n" line endings and no byte-order mark. It accepts UTF-16, which
// Windows shells write, and rejects other encodings.
func Text(b []byte) (string, error) {
	switch {
	case bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff")):
		return "", &Error{What: "the file is encoded in UTF-32; save it as UTF-8"}
	case bytes.HasPrefix(b, []byte("\xff\xfe")), len(b) > 1 && b[0] != 0 && b[1] == 0:
		b = fromUTF16(b, binary.LittleEndian)
	case bytes.HasPrefix(b, []byte("\xfe\xff")), len(b) > 1 && b[0] == 0 && b[1] != 0:
		b = fromUTF16(b, binary.BigEndian)
	}
	if b == nil {
		return "", &Error{What: "the file ends in the middle of a UTF-16 character; it may be truncated"}
	}
	text := strings.TrimLeft(string(b), "\ufeff") // concatenated files can have several
	text = strings.ReplaceAll(text, "\r\n", "\n")
	if !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	line := 0
	for l := range strings.Lines(text) {
		line++
		switch i := strings.IndexByte(l, 0); {
		case !utf8.ValidString(l):
			return "", &Error{Line: line, What: "invalid UTF-8; save the file as UTF-8"}
		case i >= 0:
			return "", &Error{Line: line, What: "found a zero byte; the file is not text, or was not written completely"}
		}
	}
	return text, nil
}

// fromUTF16 converts UTF-16 to UTF-8. It returns nil if the length of b is odd.
func fromUTF16(b []byte, order binary.ByteOrder) []byte {
	if len(b)%2 > 0 {
		return nil
	}
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}
