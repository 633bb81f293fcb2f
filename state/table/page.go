package table

import (
	"cmp"
	"encoding/base64"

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

func (s *space[R]) page(v Reader, c Cursor, prefix []any) (Page[R], error) {
	after, err := base64.RawURLEncoding.DecodeString(c.After)
	if err != nil || c.Limit < 0 {
		return Page[R]{}, in(s.name, ErrCursor)
	}
	rest := s.span(v, prefix).after(string(after), c.Descending)
	limit := min(cmp.Or(c.Limit, limitDefault), limitMax)
	found := make([][]byte, 0, min(limit, limitDefault))
	size, last, next := 0, "", ""
	for key, value := range rest.entries(v, c.Descending) {
		if len(found) == limit || size >= pageBytes {
			next = base64.RawURLEncoding.EncodeToString([]byte(last[len(rest.prefix):]))
			break
		}
		stored := s.stored(v, value)
		found = append(found, stored)
		size += len(stored)
		last = key
	}
	// The records are counted first, so that one allocation holds them and none is copied.
	records := make([]R, len(found))
	for i, stored := range found {
		s.decode(v, stored, &records[i])
	}
	return Page[R]{Records: records, Next: next}, nil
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
