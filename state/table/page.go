package table

import (
	"cmp"
	"encoding/base64"
	"reflect"

	"github.com/twothirds-bft/twothirds/state/page"
)

// Cursor selects a page. Clients use it as [page.Cursor].
type Cursor = page.Cursor

// Page is a part of a table or an index. Clients use it as [page.Page].
type Page[R any] = page.Page[R]

// These limits decide answers, and must never change.
const (
	limitDefault = 100
	limitMax     = 1000
	pageBytes    = 64 << 10
)

// reservedBytes bounds the memory that a page takes for its records in advance. A longer page grows.
const reservedBytes = 16 << 10

func (s *space[R]) page(v Reader, c Cursor, prefix []any, g guard) (Page[R], error) {
	after, err := base64.RawURLEncoding.DecodeString(c.After)
	if err != nil || c.Limit < 0 {
		return Page[R]{}, in(s.name, ErrCursor)
	}
	rest := s.span(v, prefix).after(string(after), c.Descending)
	limit := min(cmp.Or(c.Limit, limitDefault), limitMax)
	p := Page[R]{Records: make([]R, 0, min(limit, reservedBytes/int(1+reflect.TypeFor[R]().Size())))}
	size, last := 0, ""
	for key, value := range rest.entries(v, c.Descending) {
		if len(p.Records) == limit || size >= pageBytes {
			p.Next = base64.RawURLEncoding.EncodeToString([]byte(last[len(rest.prefix):]))
			break
		}
		g.check(key)
		var zero R
		p.Records = append(p.Records, zero)
		stored := s.stored(v, value)
		s.decode(v, stored, &p.Records[len(p.Records)-1])
		size += len(stored)
		last = key
	}
	return p, nil
}

// after returns the part of a span that follows a cursor's key. The key may be hostile, so it can only narrow the span.
func (s span) after(key string, descending bool) span {
	switch {
	case key == "":
	case descending:
		s.to = min(s.to, s.prefix+key)
	default:
		s.from = max(s.from, s.prefix+key+"\x00")
	}
	return s
}
