// Package table defines the types of package page. Its name must never change, because the errors of encoding/json contain
// it, and deployed rules may return those as results.
package table

// Cursor is documented in package page.
type Cursor struct {
	After      string `json:"after,omitempty"`
	Limit      int    `json:"limit,omitempty"`
	Descending bool   `json:"descending,omitempty"`
}

// Page is documented in package page.
type Page[R any] struct {
	Records []R    `json:"records"`
	Next    string `json:"next,omitempty"`
}
