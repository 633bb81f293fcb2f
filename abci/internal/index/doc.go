// Package index finds transactions by their events and hashes, with a database on disk. docs/abci-rpc.md describes the
// searches for users.
//
// The index is derived from the journal, and execution never waits for it (follow.go). Its directory is inside the journal's,
// so whoever removes the journal removes it too. Each indexed attribute of an event has an entry (events.go), and each
// transaction has a stored result. Compaction of the journal waits for the index. Heights that were compacted while the index
// was off are a gap, and so is a height whose results the journal lacks.
//
// # Why the simple search fails
//
// The simple way reads the entries of every condition, and intersects them. A query for one recipient's transfers then reads
// all transfers of the chain, although few of them match. A query planner would begin with the narrowest condition, but the
// index has no statistics that tell which one that is.
//
// # Scans that race (search.go, term.go)
//
// A term is one condition, or all comparisons on one attribute. A search runs several scans, and always advances the one that
// has spent least:
//
//   - Each term has a scan of its entries. For =, those are the entries with that value in the selected heights. For any
//     other operator, they are all entries of the attribute. The events that all finished scans have found are the candidates.
//   - One more scan tests the whole query on stored results. It reads those of the selected heights until a term's scan has
//     finished, and from then on only those of the candidates.
//
// The answer is complete when the scan of results has finished, or when all others have. So a wide term costs no more than
// the narrowest term and its candidates, or than the results of the heights. All scans share a budget of 500,000:
//
//	an entry, a stored result, or a tested attribute    1 + bytes / 512
//	the look-up of a candidate's result                 8 more
//
// # Invariants
//
//   - A search returns all matches in its heights, or fails. TestSearchIsCompleteOrFails checks that for the budget and for
//     a damaged index.
//   - The matches do not depend on which scan finishes first. TestSearchEqualsNaiveEvaluation compares them with a direct
//     evaluation of random queries.
//   - The index covers spans of consecutive heights, and refuses a search that is not within one span (gaps.go). Replicas that
//     index the same attributes therefore give equal answers, which lets a gateway compare them.
package index
