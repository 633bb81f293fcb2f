package inject

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// signer counts the signatures that it makes.
type signer struct {
	crypto.Signer
	made *atomic.Uint64
}

// counting wraps a key. One that is in memory stays on the engine's fast path.
func counting(key crypto.Signer, made *atomic.Uint64) crypto.Signer {
	if !signing.Local(key) {
		return &signer{key, made}
	}
	return &struct {
		signer
		signing.InMemory
	}{signer: signer{key, made}}
}

func (s *signer) Sign(msg []byte) ([]byte, error) {
	s.made.Add(1)
	return s.Signer.Sign(msg)
}

// disk counts a log's writes and syncs, and can stall the syncs.
type disk struct {
	wal.FS
	syncs, bytes atomic.Uint64
	held         *atomic.Uint64 // counts the stalled syncs

	gate atomic.Pointer[chan struct{}] // closed when a stall ends; nil without a stall
}

// FreeBytes is the optional method of wal.FS.
func (d *disk) FreeBytes(dir string) (free int64, known bool) {
	if fs, ok := d.FS.(interface{ FreeBytes(string) (int64, bool) }); ok {
		return fs.FreeBytes(dir)
	}
	return 0, false
}

func (d *disk) stall() {
	gate := make(chan struct{})
	d.gate.CompareAndSwap(nil, &gate)
}

func (d *disk) goOn() {
	if gate := d.gate.Swap(nil); gate != nil {
		close(*gate)
	}
}

// sync waits for any stall to end, and then counts and calls f.
func (d *disk) sync(f func() error) error {
	if gate := d.gate.Load(); gate != nil {
		d.held.Add(1)
		<-*gate
	}
	d.syncs.Add(1)
	return f()
}

type diskFile struct {
	wal.File
	disk *disk
}

func (d *disk) wrap(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return &diskFile{f, d}, nil
}

func (d *disk) Create(name string) (wal.File, error)        { return d.wrap(d.FS.Create(name)) }
func (d *disk) OpenReadWrite(name string) (wal.File, error) { return d.wrap(d.FS.OpenReadWrite(name)) }

func (f *diskFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	f.disk.bytes.Add(uint64(n))
	return n, err
}

func (f *diskFile) Sync() error     { return f.disk.sync(f.File.Sync) }
func (f *diskFile) SyncData() error { return f.disk.sync(f.File.SyncData) }
