// Package describe formats operations, results and states for people to read, with the application's own descriptions
// if it has any. It owns no goroutine.
package describe

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

// The greatest lengths of descriptions, in bytes.
const (
	valueMax = 200
	stepMax  = 4 << 10
	stateMax = 1 << 20 // of which only the lines that differ are shown
)

// Op describes an operation. See pbft.DescribeOp.
func Op(app any, op []byte) string { return opWithin(app, op, valueMax) }

// Step is like Op for a step that reproduces a failure. Any part of it may be the cause, so it is cut only after 4 KiB.
func Step(app any, op []byte) string { return opWithin(app, op, stepMax) }

func opWithin(app any, op []byte, limit int) string {
	d, ok := app.(interface{ DescribeOp(op []byte) string })
	return quote.Line(value(op, limit, ok, func() string { return d.DescribeOp(op) }))
}

// Result describes the result of an operation. See pbft.DescribeResult.
func Result(app any, op, result []byte) string {
	d, ok := app.(interface {
		DescribeResult(op, result []byte) string
	})
	return quote.Line(value(result, valueMax, ok, func() string { return d.DescribeResult(op, result) }))
}

// State describes the application's state. See pbft.DescribeState.
func State(app any) string {
	if d, ok := app.(interface{ DescribeState() string }); ok {
		return quote.Lines(cut(unlessPanics(d.DescribeState), stateMax))
	}
	return ""
}

// value returns what the application says about b if it can, or else b itself.
func value(b []byte, limit int, can bool, say func() string) string {
	if !can {
		return plainly(b, limit)
	}
	switch s := unlessPanics(say); {
	case s == "":
		return plainly(b, limit)
	case len(s) > limit:
		return cut(s, limit) + identify(b)
	default:
		return s
	}
}

// identify returns the text that follows a value that is cut. It tells apart values with a long common prefix, such as
// transactions that begin with their sender's certificate.
func identify(b []byte) string {
	return fmt.Sprintf(" (%d bytes, SHA-256 %.4x)", len(b), sha256.Sum256(b))
}

// unlessPanics returns what an application says, or "" if it panics: a description is for people, and nothing may fail
// because there is none.
func unlessPanics(say func() string) (s string) {
	defer func() {
		if recover() != nil {
			s = ""
		}
	}()
	return strings.ToValidUTF8(say(), "\uFFFD")
}

// plainly shows bytes as text if most of them are, else in hex.
func plainly(b []byte, limit int) string {
	var s string
	start := b[:runeStart(b, limit)]
	switch text := string(start); {
	case !mostlyText(text):
		start = b[:min(len(b), limit/2)]
		s = fmt.Sprintf("0x%x", start)
	case strings.ContainsAny(text, `"\`) && strconv.CanBackquote(text):
		s = "`" + text + "`"
	default:
		s = strconv.Quote(text)
	}
	if len(start) < len(b) {
		s += "..." + identify(b)
	}
	return s
}

// mostlyText reports whether at most a quarter of the runes are not printable, as in text with lengths or tags between.
func mostlyText(s string) bool {
	odd, all := 0, 0
	for _, r := range s {
		all++
		if r == utf8.RuneError || !unicode.IsPrint(r) && !unicode.IsSpace(r) {
			odd++
		}
	}
	return odd*4 <= all
}

func cut(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return s[:runeStart(s, limit)] + "..."
}

// runeStart returns limit or, if that lies within a rune, where the rune begins; at most the length.
func runeStart[T string | []byte](s T, limit int) int {
	if len(s) <= limit {
		return len(s)
	}
	at := limit
	for at > limit-utf8.UTFMax && !utf8.RuneStart(s[at]) {
		at--
	}
	return at
}
