package relay

import (
	"cmp"
	"strings"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

const (
	reasonsMin     = 10_000
	reasonBytesMax = 400
)

// Reasons remembers why transactions have failed. It has at least the last 10,000 reasons and at most twice as many,
// each cut to 400 bytes. The zero value is empty.
type Reasons struct{ newer, older map[journal.Hash]string }

// Set stores the reason for a transaction, or forgets it if why is nil.
func (r *Reasons) Set(hash journal.Hash, why error) {
	if why == nil {
		delete(r.newer, hash)
		delete(r.older, hash)
		return
	}
	if r.newer == nil || len(r.newer) == reasonsMin {
		r.newer, r.older = make(map[journal.Hash]string), r.newer
	}
	text := why.Error()
	r.newer[hash] = strings.Clone(text[:min(len(text), reasonBytesMax)])
}

// Get returns the reason for a transaction, or "".
func (r *Reasons) Get(hash journal.Hash) string { return cmp.Or(r.newer[hash], r.older[hash]) }
