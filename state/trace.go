package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/server/history"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
)

// This file has the methods for the subcommand history.

// OnCall implements history.Store.
func (s extended) OnCall(report func(*history.Call)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onCall = report
}

// trace reports a call that has ended, with the writes after a mark.
func (x *execution) trace(c history.Call, mark int) {
	if x.store.onCall == nil {
		return
	}
	c.Block, c.Version = x.block.Seq, x.Version()
	if now := x.marks().Now; now > 0 {
		c.Time = readings.Time(now)
	}
	for _, w := range x.db().Writes(mark) {
		switch kind := w.Key[:1]; {
		case (w.Old == nil) == (w.New == nil) && bytes.Equal(w.Old, w.New):
		case kind == userPrefix:
			c.Writes = append(c.Writes, history.Write{Key: w.Key[1:], Old: w.Old, New: w.New})
		case kind == eventPrefix && w.New != nil:
			c.Events = append(c.Events, history.Event{Number: binary.BigEndian.Uint64([]byte(w.Key[1:])), Data: w.New[blockBytes:]})
		case kind == scheduledPrefix, kind == unstartedPrefix, kind == asidePrefix:
			c.Deadlines = append(c.Deadlines, difference("deadline", w.Key, [2][]byte{w.Old, w.New}).Write())
		}
	}
	x.store.onCall(new(c)) // a copy, so that c is not allocated when nobody traces
}

// Walk implements history.Store.
func (s extended) Walk(visit func(key string, value []byte) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Range(userPrefix, statedb.End, func(key string, value []byte) bool { return visit(strings.TrimPrefix(key, userPrefix), value) })
}

// CopyTo implements history.Store.
func (s extended) CopyTo(dir string) (err error) {
	other, err := statedb.Open(dir, statedb.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Close()) }()
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := s.Snapshot(w)
		w.CloseWithError(err)
		written <- err
	}()
	err = other.Restore(r)
	r.CloseWithError(err)
	return errors.Join(err, <-written)
}
