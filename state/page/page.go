// Package page has the cursors and pages of package state/table. Clients import it instead of that package, so that they
// do not link the database.
package page

import "github.com/twothirds-bft/twothirds/state/page/internal/table"

// Cursor selects a page. It may come from a client, and its zero value selects the first page. It has these fields, whose
// names in JSON are in lower case:
//
//   - After (string) is the Next of the page before, with the same prefix, range and direction. It stays valid while
//     records change.
//   - Limit (int) is the largest number of records. The default is 100, and more than 1,000 count as that many.
//   - Descending (bool) begins at the highest key.
type Cursor = table.Cursor

// Page is a part of a table or an index. It has these fields, whose names in JSON are in lower case:
//
//   - Records ([]R) ends early once the stored records have 64 KiB, so that a page normally fits into an answer.
//   - Next (string) is empty on the last page.
type Page[R any] = table.Page[R]
