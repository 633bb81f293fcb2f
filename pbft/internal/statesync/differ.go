package statesync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// noteDifference warns of snapshots that differ. The warning becomes a problem of this replica only if a correct member
// is among those with another snapshot (spec S6).
func (e *Service) noteDifference(d *transfer.Difference) {
	local := e.snapshots()
	text := differing(d, local)
	e.Log.Warn(text)
	e.mu.Lock()
	defer e.mu.Unlock()
	superseded := func(own transfer.Own) bool { return own.Seq > d.Seq && own.Cert != nil }
	if d.Outvoted && d.Seq >= e.differAt && !slices.ContainsFunc(local, superseded) {
		e.differ, e.differAt = text, d.Seq
	}
}

// endDifference ends that problem if a newer snapshot is certified.
func (e *Service) endDifference(certified message.Seq) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if certified > e.differAt {
		e.differ = ""
	}
}

// differing returns the warning about snapshots that differ: which members have which one, and what to do.
func differing(d *transfer.Difference, local []transfer.Own) string {
	var roots []message.Digest
	who := map[message.Digest][]string{}
	for _, v := range d.Votes {
		if who[v.Root] == nil {
			roots = append(roots, v.Root)
		}
		who[v.Root] = append(who[v.Root], fmt.Sprint(v.Signer))
	}
	slices.SortStableFunc(roots, func(a, b message.Digest) int { return len(who[b]) - len(who[a]) })
	var text []string
	for _, root := range roots {
		text = append(text, fmt.Sprintf("%v at replica %s", root, strings.Join(who[root], ", ")))
	}
	for _, own := range local {
		if own.Seq == d.Seq && who[own.Root] == nil {
			text = append(text, fmt.Sprintf("%v at this replica", own.Root))
		}
	}
	return fmt.Sprintf("snapshots of block %d differ: %s; either a replica is faulty, or Snapshot encodes equal states differently, "+
		"for example because it iterates over a map or because the replicas run different builds", d.Seq, strings.Join(text, "; "))
}
