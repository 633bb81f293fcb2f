package memory

import "github.com/twothirds-bft/twothirds/storage"

// Unsynced returns how many records were written since the last successful Sync. A crash may lose these.
func (l *Log) Unsynced() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.unsynced)
}

// Crash ends the log as a power failure does. The first keep of the unsynced records survive: none for 0, all for
// Unsynced() or more. A real log also keeps only a prefix, since it is cut at the first missing record. Afterwards the
// log returns storage.ErrClosed. On a closed log Crash does nothing.
func (l *Log) Crash(keep int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end(min(max(keep, 0), len(l.unsynced)))
}

// Reopen returns the log that survived Crash or Close, as a new process finds it. It works once: while the log is open,
// and after it was reopened, the error is storage.ErrLocked.
func (l *Log) Reopen() (*Log, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed || l.reopened {
		return nil, storage.ErrLocked
	}
	survivor := &Log{durable: l.durable, arena: l.arena, unsynced: l.unsynced, files: l.files}
	l.durable, l.arena, l.unsynced, l.files, l.reopened = image{}, nil, nil, nil, true
	return survivor, nil
}

// FailSync makes the next sync fail with err, in Sync, Truncate or Close, and so breaks the log. Before that sync,
// FailSync(nil) undoes it. Meanwhile Commit and Sync of a file fail with err as well, which is permanent for that file.
func (l *Log) FailSync(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.syncErr = err
}
