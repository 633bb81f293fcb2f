// Package page has the cursors and pages of package state/table. Clients import it instead of that package, so that they
// do not link the database.
package page

// Cursor selects a page. It may come from a client, and its zero value selects the first page.
type Cursor struct {
	// After is the Next of the page before, with the same prefix, range and direction. It stays valid while records change.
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
