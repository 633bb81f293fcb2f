package table

import (
	"cmp"
	"encoding/base64"
	"iter"
	"reflect"
	"strings"

	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// Cursor selects a page. It may come from a client, and its zero value selects the first page.
type Cursor struct {
	// After is the Next of the page before, with the same prefix and direction. It stays valid while records change.
	After string `json:"after,omitempty"`
	// Limit is the largest number of records. The default is 100, and more than 1,000 count as that many.
	Limit int `json:"limit,omitempty"`
	// Descending begins at the highest key.
	Descending bool `json:"descending,omitempty"`
}

// Page is a part of a table or an index. It ends early once its stored records have 64 KiB, so that it normally fits into
// an answer.
type Page[R any] struct {
	Records []R    `json:"records"`
	Next    string `json:"next,omitempty"` // empty on the last page
}

// These limits decide answers, and must never change.
const (
	limitDefault = 100
	limitMax     = 1000
	pageBytes    = 64 << 10
)

// space is the entries of a table or an index.
type space[R any] struct {
	name  string
	shape string // of the keys
	// load returns the record for the value of an entry, and the record's stored size.
	load func(v Reader, value []byte) (R, int)
}

// at returns the state's key for an encoded key.
func (s *space[R]) at(key string) string { return s.name + "/" + key }

// start returns the beginning of the state's keys that have a prefix.
func (s *space[R]) start(v Reader, prefix []any) string {
	key, rest := s.at(""), s.shape
	for _, field := range prefix {
		shape, ok := "", false
		if field != nil {
			shape, ok = shapeOf(reflect.TypeOf(field))
		}
		if !ok || !strings.HasPrefix(rest, shape) {
			access.Of(v).Fail(in(s.name, errPrefix))
		}
		key, rest = key+encodeKey(field), rest[len(shape):]
	}
	return key
}

func (s *space[R]) all(v Reader, prefix []any) iter.Seq[R] {
	start := s.start(v, prefix)
	return func(yield func(R) bool) {
		for _, value := range v.Range(start, start+afterTags) {
			if r, _ := s.load(v, value); !yield(r) {
				return
			}
		}
	}
}

func (s *space[R]) page(v Reader, c Cursor, prefix []any) (Page[R], error) {
	after, err := base64.RawURLEncoding.DecodeString(c.After)
	if err != nil || c.Limit < 0 {
		return Page[R]{}, in(s.name, ErrCursor)
	}
	start := s.start(v, prefix)
	p, size, last := Page[R]{Records: []R{}}, 0, ""
	for key, value := range entries(v, start, string(after), c.Descending) {
		if len(p.Records) == min(cmp.Or(c.Limit, limitDefault), limitMax) || size >= pageBytes {
			p.Next = base64.RawURLEncoding.EncodeToString([]byte(last[len(start):]))
			break
		}
		r, stored := s.load(v, value)
		p.Records, size, last = append(p.Records, r), size+stored, key
	}
	return p, nil
}

// entries yields the entries that begin with start. Unless after is empty, they follow start+after in their order.
func entries(v Reader, start, after string, descending bool) iter.Seq2[string, []byte] {
	switch {
	case descending:
		return access.Of(v).Descend(start, start+cmp.Or(after, afterTags))
	case after != "":
		return v.Range(start+after+"\x00", start+afterTags)
	}
	return v.Range(start, start+afterTags)
}
