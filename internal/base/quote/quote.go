// Package quote prepares text from files, peers and users for output, so that neither a terminal nor a shell interprets it.
package quote

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Line replaces each character that is not printable, and each byte that is not UTF-8, with its escape sequence in Go.
func Line(text string) string { return escape(text, "") }

// Lines is like Line, but keeps line feeds and tabs.
func Lines(text string) string { return escape(text, "\n\t") }

func escape(text, keep string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		char := text[:size]
		if utf8.ValidString(char) && strconv.IsPrint(r) || strings.Contains(keep, char) {
			out.WriteString(char)
		} else {
			out.WriteString(strings.Trim(strconv.Quote(char), `"`))
		}
		text = text[size:]
	}
	return out.String()
}

var plainWord = regexp.MustCompile(`^[\w./,:=@+-]+$`)

// Shell returns a word of a printed command, which it quotes for a POSIX shell if necessary.
func Shell(word string) string {
	if plainWord.MatchString(filepath.ToSlash(word)) {
		return word
	}
	if Line(word) == word {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var out strings.Builder
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&out, `\%03o`, c)
		} else {
			out.WriteByte(c)
		}
	}
	return "$'" + out.String() + "'"
}
