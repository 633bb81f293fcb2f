package statedb

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// If its manifest is cut short or a log file is gone, Pebble can lose commits and keep later ones without noticing.
// Markers reveal that without a scan (ADR 098). Each commit deletes the marker of the previous head and writes that of
// its own, so a lost commit leaves two. Release 0.4 ignores markers, so its commits leave a stale one, or none.
//
// The first marker has no predecessor that could reveal its loss. Only its commit writes the anchor, which does.
const (
	anchorKey  = markerPrefix
	markersEnd = "r"
)

// markerOf returns the key of the marker of an encoded head.
func markerOf(head []byte) string {
	sum := sha256.Sum256(head)
	return markerPrefix + string(sum[:16])
}

// moveMarker adds the marker of a new head to its batch.
func (h *head) moveMarker(b *pebble.Batch, encoded []byte) {
	if h.marker == "" {
		_ = b.Set([]byte(anchorKey), nil, nil)
	} else {
		_ = b.Delete([]byte(h.marker), nil)
	}
	h.marker = markerOf(encoded)
	_ = b.Set([]byte(h.marker), nil, nil)
}

// markers returns the keys of the anchor and the markers.
func (d *DB) markers() (keys []string, err error) {
	it, err := d.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(markerPrefix), UpperBound: []byte(markersEnd)})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		keys = append(keys, string(it.Key()))
	}
	return keys, nil
}

// checkOrScrub hashes the entries of a database that was just opened. It does so in the background, unless the markers
// or earlier damage cast doubt on them.
func (d *DB) checkOrScrub() error {
	markers, err := d.markers()
	if err != nil {
		return err
	}
	d.doubted = d.exists(checkName) || !slices.Equal(markers, []string{anchorKey, d.marker})
	if !d.doubted {
		return d.Scrub(cmp.Or(d.options.stepBytes, scrubStepBytes))
	}
	if err := d.Check(); err != nil {
		return err
	}
	if err := d.resetMarkers(markers); err != nil {
		return err
	}
	return d.fs.RemoveAll(d.path(checkName))
}

// resetMarkers replaces the markers of a database that has passed Check. It then reopens the database, which moves them
// from Pebble's log into a table. In the log, they could outlive the commits of release 0.4 that they vouch for.
func (d *DB) resetMarkers(stale []string) error {
	for _, key := range stale {
		_ = d.batch.Delete([]byte(key), nil)
	}
	d.marker = ""
	d.unsynced = true
	if err := d.store(d.batch); err != nil {
		return err
	}
	return cmp.Or(d.Sync(), d.do(d.closeCurrent), d.do(d.openCurrent))
}

// Doubted reports whether Open had a reason to hash all entries before it returned.
func (d *DB) Doubted() bool { return d.doubted }
