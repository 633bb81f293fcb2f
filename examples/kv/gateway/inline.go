package gateway

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// inline parses an inline command: a line of plain text, as typed into a terminal or sent by redis-benchmark for its
// first PING. Words are separated by spaces, and must be quoted if they contain any.
func (p *parser) inline(words [][]byte) [][]byte {
	line, rest, ended := bytes.Cut(p.rest, []byte{'\n'})
	if i := bytes.IndexFunc(line, control); i >= 0 {
		p.fail("control byte %#02x in an inline command", line[i]) // the client may be speaking TLS
		return words
	}
	if !ended {
		p.state = short
		return words
	}
	if requestLine.Match(line) { // a web page chooses the method, which could be a command, and the lines of the body
		p.fail("HTTP is not supported; connect with a Redis client")
		return words
	}
	for line = bytes.TrimLeft(line, blanks); len(line) > 0; line = bytes.TrimLeft(line, blanks) {
		var word []byte
		if word, line = splitWord(line); word == nil || len(words) == wordsMax {
			p.fail("unbalanced quotes or too many words in a line")
			return words
		}
		words = append(words, word)
	}
	p.rest = rest
	return words
}

var requestLine = regexp.MustCompile(`^\S+ /\S* HTTP/1\.[01]\r$`)

const blanks = " \t\r"

func control(r rune) bool { return r < ' ' && r != '\t' && r != '\r' || r == 0x7f }

// splitWord returns the first word of a line and the rest. It returns nil if quotes do not enclose a whole word. Double
// quotes allow the escapes of Go and Redis, single quotes only that of the quote.
func splitWord(line []byte) (word, rest []byte) {
	quote := line[0]
	if quote != '"' && quote != '\'' {
		end := bytes.IndexAny(line, blanks)
		if end < 0 {
			end = len(line)
		}
		if word, rest = line[:end:end], line[end:]; bytes.ContainsAny(word, `"'`) {
			return nil, nil
		}
		return word, rest
	}
	word = []byte{}
	for text := string(line[1:]); text != ""; {
		switch {
		case text[0] == quote:
			rest = line[len(line)-len(text)+1:]
			if len(rest) > 0 && bytes.IndexByte([]byte(blanks), rest[0]) < 0 {
				return nil, nil
			}
			return word, rest
		case quote == '\'' && strings.HasPrefix(text, `\'`):
			word, text = append(word, quote), text[2:]
		case quote == '"' && text[0] == '\\':
			c, wide, tail, err := strconv.UnquoteChar(text, quote)
			if err != nil {
				return nil, nil
			}
			text = tail
			if wide {
				word = utf8.AppendRune(word, c)
			} else {
				word = append(word, byte(c))
			}
		default:
			word, text = append(word, text[0]), text[1:]
		}
	}
	return nil, nil
}
