// Package refusals counts the operations that an application on package state refuses. Replicas that refuse everything
// agree perfectly, so a test or a benchmark must say when its load has done no work.
package refusals

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	kindsMax = 1024 // when a Counter has this many kinds of refusals, it forgets the rarer half
	textMax  = 120  // longer refusals are cut to this many bytes
	shownMax = 3    // the kinds in a Summary

	repeated = "the nonce of the envelope is used or too old"
)

// Counter counts results in bounded memory. The zero value is ready. It is not safe for concurrent use.
type Counter struct {
	succeeded, refused int64
	foreign            bool
	kinds              map[string]*kind // by shape
}

// kind is the refusals that differ only in their numbers, such as "nonce 7 is used" and "nonce 8 is used".
type kind struct {
	shape, first string
	varies       bool
	count        int64
}

// Add counts the result of an operation, and does not keep the slice. Answers to queries are not results.
func (c *Counter) Add(result []byte) {
	switch {
	case len(result) > 0 && result[0] == '+':
		c.succeeded++
	case len(result) > 0 && result[0] == '-':
		c.refused++
		text := string(result[1:min(len(result), 1+textMax)])
		if len(result) > 1+textMax {
			text += "..."
		}
		c.add(kind{shape: Shape(text), first: text, count: 1})
	case len(result) > 0 && result[0] == '=': // a repeated envelope does no work, whatever its first outcome was
		c.refused++
		c.add(kind{shape: repeated, first: repeated, count: 1})
	default:
		c.foreign = true
	}
}

// Merge adds what another Counter has counted.
func (c *Counter) Merge(other *Counter) {
	c.succeeded += other.succeeded
	c.refused += other.refused
	c.foreign = c.foreign || other.foreign
	for _, k := range other.sorted() {
		c.add(*k)
	}
}

func (c *Counter) add(k kind) {
	if known := c.kinds[k.shape]; known != nil {
		known.count += k.count
		known.varies = known.varies || k.varies || known.first != k.first
		return
	}
	if c.kinds == nil {
		c.kinds = make(map[string]*kind)
	}
	if len(c.kinds) == kindsMax {
		for _, rare := range c.sorted()[kindsMax/2:] {
			delete(c.kinds, rare.shape)
		}
	}
	c.kinds[k.shape] = new(k)
}

// sorted returns the most frequent kind first.
func (c *Counter) sorted() []*kind {
	return slices.SortedFunc(maps.Values(c.kinds), func(a, b *kind) int {
		return cmp.Or(cmp.Compare(b.count, a.count), cmp.Compare(a.shape, b.shape))
	})
}

// Shape replaces each word that has a digit.
func Shape(text string) string {
	words := strings.Split(text, " ")
	for i, word := range words {
		if strings.ContainsAny(word, "0123456789") {
			words[i] = "0"
		}
	}
	return strings.Join(words, " ")
}

// Summary is what a report says about the work that a load has done. Its methods accept nil, and then say nothing.
type Summary struct {
	Succeeded int64     `json:"succeeded"`
	Refused   int64     `json:"refused"`
	Frequent  []Refusal `json:"frequent,omitempty"`
	// Unchanged means that the digest of the application's state never changed.
	Unchanged bool `json:"digest_unchanged,omitempty"`
}

// Refusal is one of the most frequent refusals.
type Refusal struct {
	Text    string `json:"text"`              // not safe to print without quoting
	Count   int64  `json:"count"`             // a lower bound if there were more than 1,024 kinds
	Similar bool   `json:"similar,omitempty"` // Count includes texts with other numbers
}

// Summary returns the counts, or nil if a result was not in the format of package state. Other applications may use the
// same format, so the caller must know that this one is on package state.
func (c *Counter) Summary(digestChanged bool) *Summary {
	if c.foreign {
		return nil
	}
	s := &Summary{Succeeded: c.succeeded, Refused: c.refused, Unchanged: !digestChanged}
	for _, k := range c.sorted()[:min(len(c.kinds), shownMax)] {
		s.Frequent = append(s.Frequent, Refusal{Text: k.first, Count: k.count, Similar: k.varies})
	}
	return s
}

// String returns one line with the share of refusals and the most frequent ones.
func (s *Summary) String() string {
	if s == nil {
		return ""
	}
	all := s.Succeeded + s.Refused
	if s.Refused == 0 {
		return fmt.Sprintf("The application refused none of %d operations.", all)
	}
	percent := 100 * float64(s.Refused) / float64(all)
	if s.Succeeded > 0 {
		percent = min(max(percent, 0.1), 99.9) // rounding must not say all or none
	}
	var list []string
	for _, r := range s.Frequent {
		text := strconv.Quote(r.Text)
		if r.Similar {
			text += " or similar"
		}
		list = append(list, fmt.Sprintf("%s (%d)", text, r.Count))
	}
	return fmt.Sprintf("The application refused %d of %d operations (%.1f%%), most often with %s.", s.Refused, all, percent, strings.Join(list, ", "))
}

// UnchangedWarning is the warning about a load under which the application's digest never changed.
const UnchangedWarning = "NO WORK WAS DONE: the digest of the state never changed, so this run says little about the application. Send operations that write."

// Warning returns the line that belongs in a verdict if the load has done no work, and otherwise "".
func (s *Summary) Warning() string {
	switch {
	case s == nil:
		return ""
	case s.Succeeded == 0:
		return "NO WORK WAS DONE: no operation succeeded, so this run says little about the application. Send operations that it accepts."
	case s.Unchanged:
		return UnchangedWarning
	}
	return ""
}
