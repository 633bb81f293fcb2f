package configfile

import (
	"fmt"
	"strconv"
	"strings"
)

// lines returns the line of each key and table in a TOML text, by its lower-case path, such as cuts[1].from. It assumes
// that the text is valid. For invalid text it terminates, but the result is unspecified.
func lines(text string) map[string]int {
	s := scanner{text: text, line: 1, found: map[string]int{}, tables: map[string]int{}}
	table := ""
	for s.space(); s.at < len(s.text); s.space() {
		if s.peek() != '[' {
			if !s.pair(table) {
				break
			}
			continue
		}
		s.next()
		list := s.peek() == '['
		if list {
			s.next()
		}
		line := s.line
		table = s.resolve("", s.keys())
		if list {
			s.tables[table]++
			table = fmt.Sprintf("%s[%d]", table, s.tables[table]-1)
		}
		s.found[table] = line
		for s.peek() == ']' {
			s.next()
		}
	}
	return s.found
}

// scanner finds the keys in a TOML text.
type scanner struct {
	text   string
	at     int
	line   int
	found  map[string]int
	tables map[string]int // the length so far of each array of tables
}

// peek returns the next byte, 0 at the end.
func (s *scanner) peek() byte {
	if s.at >= len(s.text) {
		return 0
	}
	return s.text[s.at]
}

func (s *scanner) next() byte {
	c := s.peek()
	s.at++
	if c == '\n' {
		s.line++
	}
	return c
}

// space skips white space, commas and comments.
func (s *scanner) space() {
	for {
		switch s.peek() {
		case ' ', '\t', '\r', '\n', ',':
			s.next()
		case '#':
			for s.peek() != '\n' && s.peek() != 0 {
				s.next()
			}
		default:
			return
		}
	}
}

// keys reads a dotted key and returns its parts.
func (s *scanner) keys() (parts []string) {
	for {
		s.space()
		from := s.at
		if c := s.peek(); c == '"' || c == '\'' {
			s.quoted()
			part := s.text[from:min(s.at, len(s.text))]
			if plain, err := strconv.Unquote(part); err == nil {
				part = plain
			}
			parts = append(parts, strings.Trim(part, `'`))
		} else {
			for c := s.peek(); c != 0 && !strings.ContainsRune(" \t\r\n.=]", rune(c)); c = s.peek() {
				s.next()
			}
			parts = append(parts, s.text[from:s.at])
		}
		s.space()
		if s.peek() != '.' {
			return parts
		}
		s.next()
	}
}

// resolve returns the path of a key in a table. The name of an array of tables refers to its last element. A table that
// the key defines implicitly gets the line of the key.
func (s *scanner) resolve(table string, parts []string) string {
	for i, p := range parts {
		if table != "" {
			table += "."
		}
		table += strings.ToLower(p)
		if s.found[table] == 0 {
			s.found[table] = s.line
		}
		if n := s.tables[table]; n > 0 && i < len(parts)-1 {
			table = fmt.Sprintf("%s[%d]", table, n-1)
		}
	}
	return table
}

// pair reads a key and its value. It reports whether there was one.
func (s *scanner) pair(table string) bool {
	line := s.line
	path := s.resolve(table, s.keys())
	if s.peek() != '=' {
		return false
	}
	s.next()
	s.found[path] = line
	s.value(path)
	return true
}

// value reads the value at path.
func (s *scanner) value(path string) {
	s.space()
	switch s.peek() {
	case '"', '\'':
		s.quoted()
	case '[':
		s.next()
		for i := 0; ; i++ {
			s.space()
			if s.peek() == ']' || s.peek() == 0 {
				s.next()
				return
			}
			element := fmt.Sprintf("%s[%d]", path, i)
			s.found[element] = s.line
			from := s.at
			s.value(element)
			if s.at == from {
				return
			}
		}
	case '{':
		s.next()
		for s.space(); s.peek() != '}' && s.peek() != 0; s.space() {
			if !s.pair(path) {
				return
			}
		}
		s.next()
	default:
		for c := s.peek(); c != 0 && !strings.ContainsRune("\n,]}#", rune(c)); c = s.peek() {
			s.next()
		}
	}
}

// quoted skips a single-line or multi-line string.
func (s *scanner) quoted() {
	quote := string(s.peek())
	if three := strings.Repeat(quote, 3); strings.HasPrefix(s.text[s.at:], three) {
		quote = three
	}
	s.at += len(quote)
	for s.peek() != 0 && !strings.HasPrefix(s.text[s.at:], quote) {
		if s.next() == '\\' && quote[0] == '"' {
			s.next()
		}
	}
	s.at += len(quote)
	for len(quote) == 3 && s.peek() == quote[0] { // up to two more quotes belong to the string
		s.next()
	}
}
