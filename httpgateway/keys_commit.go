package httpgateway

import (
	"maps"

	"go.etcd.io/bbolt"
)

// commit is usually one transaction of the key store. It collects the keys that arrive while the previous one is synced.
type commit struct {
	keys []*reservation
	done chan struct{}
	err  error
}

func newCommit() *commit { return &commit{done: make(chan struct{})} }

// commit stores the unsaved outcomes and the given new keys, and removes expired records.
func (s *keyStore) commit(keys ...*reservation) error {
	s.mu.Lock()
	c := s.next
	c.keys = append(c.keys, keys...)
	s.mu.Unlock()
	select {
	case <-c.done:
	case s.writing <- struct{}{}:
		s.run(c)
		<-s.writing
	}
	return c.err
}

// run carries out a commit, unless another goroutine has done so. The caller holds s.writing.
func (s *keyStore) run(c *commit) {
	s.mu.Lock()
	if s.next != c {
		s.mu.Unlock()
		return
	}
	s.next = newCommit()
	outcomes := maps.Clone(s.unsaved)
	s.mu.Unlock()

	defer close(c.done)
	c.err = s.save(outcomes, c.keys)
	if c.err != nil {
		s.health.note(c.err)
		return
	}
	if len(outcomes) > 0 { // a commit without records can succeed on a full disk
		s.health.stored()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, saved := range outcomes {
		if s.unsaved[key] == saved { // a renewed key may have got its outcome meanwhile
			delete(s.unsaved, key)
		}
	}
}

// transactionBytesMax bounds the responses of one transaction, which holds several copies of them.
const transactionBytesMax = 16 * storedBytesMax

// save stores outcomes and then new keys, in as few transactions as that bound allows.
func (s *keyStore) save(outcomes map[keyHash]*record, keys []*reservation) error {
	part, size := make(map[keyHash]*record), 0
	for key, outcome := range outcomes {
		if size >= transactionBytesMax {
			if err := s.write(part, nil); err != nil {
				return err
			}
			clear(part)
			size = 0
		}
		part[key] = outcome
		if outcome != nil && outcome.Response != nil {
			size += outcome.Response.size()
		}
	}
	return s.write(part, keys)
}

func (s *keyStore) write(outcomes map[keyHash]*record, keys []*reservation) error {
	return s.file.write(func(tx *bbolt.Tx) error { return s.apply(tx, outcomes, keys) })
}

func (s *keyStore) apply(tx *bbolt.Tx, outcomes map[keyHash]*record, keys []*reservation) error {
	age := s.age()
	if err := sweep(tx, age); err != nil {
		return err
	}
	for key, outcome := range outcomes {
		if err := put(tx, key, age+s.ttl, outcome); err != nil {
			return err
		}
	}
	for _, r := range keys {
		switch {
		case storedBytes(tx) >= s.limit:
			r.refusal = errKeysFull
			s.health.refuse()
		case bytesOf(tx, r.caller) >= s.share:
			r.refusal = errKeyShare
		default:
			if err := put(tx, r.key, age+s.ttl, s.newRecord(r, nil)); err != nil {
				return err
			}
		}
	}
	size := storedBytes(tx)
	tx.OnCommit(func() { s.size.Store(size) })
	return nil
}
