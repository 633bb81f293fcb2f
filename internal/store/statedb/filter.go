package statedb

import (
	"hash/maphash"
	"sync"
	"time"
)

// filter tells most absent keys from stored ones, so that an insert needs no search in Pebble (ADR 118).
//
// Each commit adds its new keys to a Bloom filter, from which no key can be removed. When that is full, a goroutine builds
// the next one from a scan, while the old one goes on serving. The next one lacks no key: a key is either stored throughout
// the scan, or is created by a commit that was unfinished when the scan began, and all such commits add to both filters.
//
// Only futile searches begin a build or adopt its result. So a start, and a load without new keys, cause no scan.
type filter struct {
	capacityMax int64
	futile      int64 // the searches for absent keys
	serving     keySet
	build       *filterBuild // nil unless one is running or waits to be adopted
}

// keySet is a Bloom filter with the counts that decide when to replace it. They are estimates, because a scan may meet a
// key that a commit has counted too.
type keySet struct {
	bits     bloomFilter
	capacity int64
	added    int64
	deleted  int64
	scanned  int64 // the bytes that its build has read
}

type filterBuild struct {
	stop, stopped chan struct{}

	mu       sync.Mutex
	keys     keySet
	complete bool
}

const (
	// futileMin exceeds the number of optional keys that package state reads at each start.
	futileMin = 16

	filterCapacityMin = 1 << 15
	// overloadMax is how many times too full a filter is when most absent keys pass it.
	overloadMax = 8
	// filterGrowth is the capacity of a new filter for each stored key. A larger one would need fewer builds.
	filterGrowth = 4
	// scannedPerKey raises the capacity of a state with long values, so that a few new keys do not have all of it read again.
	scannedPerKey = 2 << 10

	// A build reads filterStepBytes, as entryBytes counts them, and then pauses. That is at most 100 MiB in a second.
	filterStepBytes = 1 << 20
	filterPause     = 10 * time.Millisecond
)

// newFilter returns a filter that passes every key until its first build. The limit covers both Bloom filters.
func newFilter(limit int64) filter {
	return filter{capacityMax: min(limit, cacheBytesMax) / 2 / wordBytes * keysPerWord}
}

// mayContain returns false only for a key that is absent after the last commit.
func (f *filter) mayContain(key string) bool {
	return f.serving.bits.mayContain(maphash.String(cacheSeed, key))
}

// follow takes the entries of a commit that begins.
func (f *filter) follow(entries []entry) {
	f.serving.follow(entries)
	if b := f.build; b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.keys.follow(entries)
	}
}

func (s *keySet) follow(entries []entry) {
	for _, e := range entries {
		switch {
		case e.value == nil:
			s.deleted++
		case e.old == nil:
			s.add(maphash.String(cacheSeed, e.key))
		}
	}
}

func (s *keySet) add(hash uint64) {
	s.bits.add(hash)
	s.added++
}

// successor returns the capacity of the next Bloom filter, and whether that is worth a scan now. The first scan of a large
// state overfills its filter, and so only counts the keys for the second.
func (f *filter) successor() (capacity int64, due bool) {
	s := &f.serving
	stored := s.added - s.deleted
	capacity = max(filterCapacityMin, filterGrowth*stored, s.scanned/scannedPerKey)
	capacity = min(capacity, f.capacityMax)
	full := s.added >= s.capacity
	improves := capacity > s.capacity || s.deleted > s.added/3
	return capacity, full && improves && max(stored, 0) < overloadMax*capacity
}

// renewFilter is called after a search for an absent key.
func (d *DB) renewFilter() {
	f := &d.filter
	f.futile++
	f.adopt()
	capacity, due := f.successor()
	if !due || f.build != nil || f.futile < futileMin {
		return
	}
	b := &filterBuild{stop: make(chan struct{}), stopped: make(chan struct{})}
	b.keys = keySet{bits: newBloomFilter(capacity), capacity: capacity}
	b.keys.follow(d.committing())
	f.build = b
	go d.buildFilter(b)
}

// buildFilter reports its own failure as the scrub would, which it usually overtakes.
func (d *DB) buildFilter(b *filterBuild) {
	var own error
	failure := d.do(func() error {
		own = d.fillFilter(b)
		return own
	})
	close(b.stopped) // first, because the report may close the database
	if own == nil {
		return // a report could hide an earlier cause, such as a panic of the application
	}
	d.scrub.mu.Lock()
	report := d.scrub.onFailure
	d.scrub.mu.Unlock()
	if report != nil {
		report(failure)
	}
}

// adopt lets the result of a complete build serve.
func (f *filter) adopt() {
	b := f.build
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.complete {
		free(f.serving.bits)
		f.serving, f.build = b.keys, nil
	}
}

// fillFilter adds the stored keys to a build. It does not hold the mutex while it waits for the disk.
func (d *DB) fillFilter(b *filterBuild) (err error) {
	var hashes []uint64
	for from := []byte(firstKey); ; hashes = hashes[:0] {
		from, err = scanPart(d.pebble, from, filterStepBytes, func(key, _ []byte) error {
			hashes = append(hashes, maphash.Bytes(cacheSeed, key))
			return nil
		})
		if err != nil {
			return err
		}
		b.addStep(hashes, from == nil)
		if from == nil {
			return nil
		}
		select {
		case <-b.stop:
			return nil
		case <-time.After(filterPause):
		}
	}
}

func (b *filterBuild) addStep(hashes []uint64, last bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, hash := range hashes {
		b.keys.add(hash)
	}
	b.keys.scanned += filterStepBytes
	b.complete = last
}

// release ends the build after its current step, and frees the memory. The filter then passes every key.
func (f *filter) release() {
	if b := f.build; b != nil {
		close(b.stop)
		<-b.stopped
		free(b.keys.bits)
	}
	free(f.serving.bits)
	*f = filter{}
}
