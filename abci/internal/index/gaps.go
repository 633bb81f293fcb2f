package index

import (
	"encoding/binary"
	"encoding/json"
	"fmt"

	dbm "github.com/cometbft/cometbft-db"
)

// A height whose results the journal lacks is a gap. The current span begins after the last gap, and each earlier span
// has a record of its own.

func earlierKey(last int64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindEarlier}, uint64(last))
}

// skipTo records s as an earlier span, and makes it an empty one that begins at a later height.
func (s *Span) skipTo(batch dbm.Batch, first int64) error {
	earlier := *s
	*s = Span{First: first, Last: first - 1}
	if earlier.First > earlier.Last {
		return nil
	}
	record, err := json.Marshal(earlier)
	if err != nil {
		return err
	}
	return batch.Set(earlierKey(earlier.Last), record)
}

// covers returns an error unless one span has all heights from first to last. The caller holds mu.
func (x *Index) covers(first, last int64) error {
	s := x.Span()
	if first >= s.First {
		if last > s.Last {
			return fmt.Errorf("%w: it is at height %d of %d; try again later", ErrBehind, s.Last, last)
		}
		return nil
	}
	earlier, err := x.earlierSpan(first)
	if err != nil {
		return unreadable(err)
	}
	if earlier.First <= first && last <= earlier.Last {
		return nil
	}
	err = fmt.Errorf("the index begins at height %d, so the result could be incomplete; add AND tx.height>=%[1]d to the query, or ask a replica with a longer history", s.First)
	if earlier.Last == 0 {
		return err
	}
	return fmt.Errorf("%w; before a gap, it also has the heights %d to %d, which you can search separately", err, earlier.First, earlier.Last)
}

// earlierSpan returns the first earlier span that ends at or after a height, or the zero Span.
func (x *Index) earlierSpan(height int64) (Span, error) {
	var s Span
	records, err := x.db.Iterator(earlierKey(height), []byte{kindEarlier + 1})
	if err != nil {
		return s, err
	}
	defer records.Close()
	if !records.Valid() {
		return s, records.Error()
	}
	err = json.Unmarshal(records.Value(), &s)
	return s, err
}
