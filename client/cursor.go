package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Cursor is the position after an event. The zero Cursor is before the first event.
type Cursor struct {
	Cluster message.Digest // the cluster id; zero stands for the cluster of the client that uses the cursor
	Event   uint64         // events are numbered from 1
	// Generation is the cluster's recovery generation (pbft.Config.Again). It counts only if Cluster is set.
	Generation uint64
	// OrOldest accepts a gap before the first event. If the next event has expired, a watch begins with the oldest that
	// it can still get. The cursors of events never have it, so a later gap is an error.
	OrOldest bool
}

// oldestText marks the text of a cursor with OrOldest.
const oldestText = "oldest"

// String returns the cluster id in hexadecimal, a colon and the number. It returns only the number if the id is zero. A
// generation above 0 follows the id after a dot. OrOldest adds the prefix "oldest-", and is "oldest" if nothing else is
// set.
func (c Cursor) String() string {
	switch {
	case c == Cursor{OrOldest: true}:
		return oldestText
	case c.OrOldest:
		c.OrOldest = false
		return oldestText + "-" + c.String()
	}
	if c.Cluster.IsZero() {
		return strconv.FormatUint(c.Event, 10)
	}
	if c.Generation > 0 {
		return fmt.Sprintf("%x.%d:%d", c.Cluster[:], c.Generation, c.Event)
	}
	return fmt.Sprintf("%x:%d", c.Cluster[:], c.Event)
}

// MarshalText returns the text of String.
func (c Cursor) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText parses the text of String.
func (c *Cursor) UnmarshalText(text []byte) error {
	if string(text) == oldestText {
		*c = Cursor{OrOldest: true}
		return nil
	}
	position, orOldest := strings.CutPrefix(string(text), oldestText+"-")
	id, number, named := strings.Cut(position, ":")
	if !named {
		id, number = "", id
	}
	id, again, recovered := strings.Cut(id, ".")
	if !recovered {
		again = "0"
	}
	generation, badGeneration := strconv.ParseUint(again, 10, 64)
	cluster, badID := hex.DecodeString(id)
	event, badNumber := strconv.ParseUint(number, 10, 64)
	if badID != nil || badGeneration != nil || badNumber != nil || named && len(cluster) != len(c.Cluster) {
		return fmt.Errorf("client: %.100q is not a cursor; write oldest, NUMBER, CLUSTER:NUMBER or CLUSTER.GENERATION:NUMBER, with a cluster id of 64 hexadecimal digits", text)
	}
	*c = Cursor{Event: event, Generation: generation, OrOldest: orOldest}
	copy(c.Cluster[:], cluster)
	return nil
}

// ErrOtherCluster means that a cursor belongs to another cluster, and that the client cannot tell which events the two
// have in common.
var ErrOtherCluster = errors.New("client: the cursor belongs to another cluster")

// ErrWithdrawn means that the cluster has executed its log again with a fixed application (pbft.Config.Again) since a
// cursor was made. Any event up to the cursor may have changed or disappeared.
var ErrWithdrawn = errors.New("client: the cluster has withdrawn its events, because its recovery generation (again) was increased; " +
	"discard what was derived from them, and watch from the first event or read the state anew")

// ExpiredError means that the event after a cursor is older than the application's retention.
type ExpiredError struct {
	Oldest Cursor // before the oldest event that was still retained; set OrOldest to watch from it, because it may expire too
}

// Error implements error.
func (e *ExpiredError) Error() string {
	return fmt.Sprintf("client: the events up to %d are no longer retained; read the state anew, and watch from there", e.Oldest.Event)
}

// RestoredError means that a cursor belongs to the cluster from whose backup this one was restored. The events after
// the backup are lost, and their numbers are used again.
//
// A watch gets ErrOtherCluster instead if the last common event has expired, and ErrWithdrawn if the restored cluster's
// recovery generation is above 0. With the old genesis, it fails with ErrOtherGenesis, or keeps waiting if the replicas
// have new keys.
type RestoredError struct {
	// Common is the last event, up to the given cursor, that both clusters have. Undo the later ones, and watch from
	// Common.
	Common Cursor
}

// Error implements error.
func (e *RestoredError) Error() string {
	return fmt.Sprintf("client: the cluster was restored from a backup; discard the events after %d, and watch from %v", e.Common.Event, e.Common)
}

func (c *Client) cursor(generation, event uint64) Cursor {
	return Cursor{Cluster: c.validator.Cluster(), Event: event, Generation: generation}
}

// fetchAfter returns the fetch of the events that continue a cursor.
func fetchAfter(c Cursor) *watch.Fetch {
	return &watch.Fetch{After: c.Event, Pinned: !c.Cluster.IsZero(), Again: c.Generation, OrOldest: c.OrOldest}
}

// LastEvent returns a cursor from which to watch new events. It is after the events of all blocks up to Seen, and
// before those of any operation that is submitted later. It needs answers from all replicas but f, or the same answer
// from f+1, and fails like Watch.
func (c *Client) LastEvent(ctx context.Context) (Cursor, error) {
	r, err := c.surveyEvents(ctx, Cursor{})
	return c.cursor(r.Generation, r.Last), err
}

// CheckCursor returns the error with which Watch would begin, or nil. It does not wait for a new event. Like Watch, it
// needs f+1 correct replicas to succeed, and all but f to tell that it cannot.
func (c *Client) CheckCursor(ctx context.Context, after Cursor) error {
	_, err := c.ResolveCursor(ctx, after)
	return err
}

// ResolveCursor is like CheckCursor, and also returns the cursor in a form that is safe to store. A cursor without a
// cluster id gets that id and the current recovery generation, so that it detects a later restore or fix. Any other
// cursor is returned unchanged.
func (c *Client) ResolveCursor(ctx context.Context, after Cursor) (Cursor, error) {
	if err := c.checkCluster(ctx, after); err != nil {
		return Cursor{}, err
	}
	x := fetchAfter(after)
	x.Survey, x.Check = true, true
	r, err := c.fetch(ctx, x)
	if err == nil && !after.OrOldest && after.Event < r.Removed {
		r, err = c.fetch(ctx, fetchAfter(after))
	}
	if err != nil {
		return Cursor{}, err
	}
	if after.Cluster.IsZero() {
		after.Cluster, after.Generation = c.validator.Cluster(), r.Generation
	}
	return after, nil
}

// surveyEvents asks which events exist in the generation of a cursor.
func (c *Client) surveyEvents(ctx context.Context, of Cursor) (watch.Result, error) {
	x := fetchAfter(of)
	x.Survey = true
	return c.fetch(ctx, x)
}

// checkCluster returns an error unless a cursor belongs to this cluster.
func (c *Client) checkCluster(ctx context.Context, after Cursor) error {
	own, origin := c.validator.Cluster(), c.cfg.Genesis.Origin
	if after.Cluster.IsZero() || after.Cluster == own {
		return nil
	}
	if origin == nil || after.Cluster != origin.Cluster {
		return fmt.Errorf("%w (cluster %v here, %v in the cursor)", ErrOtherCluster, own, after.Cluster)
	}
	common, err := c.lastInherited(ctx, after.Event)
	if err != nil {
		return err
	}
	return &RestoredError{c.cursor(0, common)}
}

// lastInherited returns the last event up to a limit that a block of the backup has emitted, or 0. It searches among
// confirmed events, so no faulty replica can move the boundary (spec W2).
func (c *Client) lastInherited(ctx context.Context, limit uint64) (found uint64, _ error) {
	r, err := c.surveyEvents(ctx, c.cursor(0, 0)) // a later generation may have changed the backup's events (spec W6)
	low, high := r.Removed, min(limit, r.Last)
	for err == nil && low < high {
		middle := low + (high-low)/2
		switch r, err = c.fetch(ctx, fetchAfter(c.cursor(0, middle))); {
		case r.Outcome == watch.Expired:
			low, found, err = r.Removed, 0, nil
		case err == nil && r.Events[0].Block <= c.cfg.Genesis.Origin.Block:
			low, found = middle+1, middle+1
		default:
			high = middle
		}
	}
	if err == nil && found < min(low, limit) { // a RestoredError would have the caller discard events that it cannot get again
		err = fmt.Errorf("%w: this one was restored from its backup, and no longer retains their last common event", ErrOtherCluster)
	}
	return found, err
}
