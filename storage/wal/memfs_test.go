package wal

import (
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/twothirds-bft/twothirds/storage"
)

// memFS is an FS in memory that can be cloned in the state in which a power failure would leave it. It has the crash
// model of pebble's vfs.MemFS: a file's content is durable once the file is synced, and a name once its directory is
// synced. It is safe for concurrent use.
type memFS struct{ *memTree }

func newMemFS() memFS { return memFS{&memTree{root: newMemDir(), locked: map[string]bool{}}} }

type memTree struct {
	mu     sync.Mutex // guards the locks, all nodes and all open files
	root   *memNode
	locked map[string]bool
}

// memNode is a file, or a directory if children is not nil.
type memNode struct {
	data, syncedData         []byte
	children, syncedChildren map[string]*memNode
}

func newMemDir() *memNode { return &memNode{children: map[string]*memNode{}} }

// crashConfig says how much unsynced data survives: each name and each page does so with the same probability.
type crashConfig struct {
	percent int
	rng     *rand.Rand // may be nil if percent is 0
}

func (c crashConfig) survives() bool { return c.percent > 0 && c.rng.IntN(100) < c.percent }

// CrashClone returns what a power failure at this moment might leave. The original is unchanged.
func (m *memTree) CrashClone(c crashConfig) *memTree {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &memTree{root: m.root.crashClone(c), locked: map[string]bool{}}
}

func (n *memNode) crashClone(c crashConfig) *memNode {
	if n.children == nil {
		const page = 4096
		left := &memNode{data: slices.Clone(n.syncedData)}
		for off := 0; off < len(n.data); off += page {
			if c.survives() {
				left.writeAt(n.data[off:min(off+page, len(n.data))], off)
			}
		}
		left.sync()
		return left
	}
	left := newMemDir()
	maps.Copy(left.children, n.syncedChildren)
	for _, name := range slices.Sorted(maps.Keys(n.children)) {
		if c.survives() {
			left.children[name] = n.children[name]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(left.children)) {
		left.children[name] = left.children[name].crashClone(c)
	}
	left.sync()
	return left
}

func (n *memNode) writeAt(b []byte, off int) {
	n.data = append(n.data, make([]byte, max(off+len(b)-len(n.data), 0))...)
	copy(n.data[off:], b)
}

func (n *memNode) sync() {
	n.syncedData, n.syncedChildren = append(n.syncedData[:0], n.data...), maps.Clone(n.children)
}

// elements splits a path. The working directory is the root.
func elements(name string) []string {
	return slices.DeleteFunc(strings.Split(filepath.ToSlash(filepath.Clean(name)), "/"), func(s string) bool { return s == "" || s == "." })
}

func (m *memTree) find(name string) (*memNode, error) {
	n := m.root
	for _, e := range elements(name) {
		if n = n.children[e]; n == nil {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
	}
	return n, nil
}

// link gives a node a name, or removes the name if n is nil.
func (m *memTree) link(name string, n *memNode) error {
	dir, err := m.find(filepath.Dir(name))
	if err != nil {
		return err
	}
	delete(dir.children, filepath.Base(name))
	if n != nil {
		dir.children[filepath.Base(name)] = n
	}
	return nil
}

func (m *memTree) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := &memNode{}
	return &memFile{tree: m, node: n, writable: true}, m.link(name, n)
}

func (m *memTree) Open(name string) (File, error)          { return m.open(name, false) }
func (m *memTree) OpenDir(name string) (File, error)       { return m.open(name, false) }
func (m *memTree) OpenReadWrite(name string) (File, error) { return m.open(name, true) }

func (m *memTree) open(name string, writable bool) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.find(name)
	return &memFile{tree: m, node: n, writable: writable}, err
}

func (m *memTree) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.find(name); err != nil {
		return err
	}
	return m.link(name, nil)
}

func (m *memTree) Rename(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.find(oldname)
	if err != nil {
		return err
	}
	return firstError(func() error { return m.link(oldname, nil) }, func() error { return m.link(newname, n) })
}

func (m *memTree) MkdirAll(dir string, _ fs.FileMode) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.root
	for _, e := range elements(dir) {
		if n.children[e] == nil {
			n.children[e] = newMemDir()
		}
		n = n.children[e]
	}
	return nil
}

// List returns the names in no particular order, which is all that FS promises.
func (m *memTree) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.find(dir)
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Keys(n.children)), nil
}

func (m *memTree) Lock(name string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locked[name] {
		return nil, storage.ErrLocked
	}
	if err := m.link(name, &memNode{}); err != nil {
		return nil, err
	}
	m.locked[name] = true
	return memLock{m, name}, nil
}

type memLock struct {
	tree *memTree
	name string
}

func (l memLock) Close() error {
	l.tree.mu.Lock()
	defer l.tree.mu.Unlock()
	delete(l.tree.locked, l.name)
	return nil
}

// memFile is an open file or directory. It panics if it is used after Close, or closed twice.
type memFile struct {
	tree     *memTree
	node     *memNode // nil after Close
	writable bool
}

// lock locks the file system and returns the function that unlocks it.
func (f *memFile) lock() (unlock func()) {
	f.tree.mu.Lock()
	if f.node == nil {
		f.tree.mu.Unlock()
		panic("use of a closed file")
	}
	return f.tree.mu.Unlock
}

func (f *memFile) ReadAt(b []byte, off int64) (int, error) {
	defer f.lock()()
	n := copy(b, f.node.data[min(int(off), len(f.node.data)):])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(b []byte, off int64) (int, error) {
	defer f.lock()()
	if !f.writable {
		return 0, fs.ErrPermission
	}
	f.node.writeAt(b, int(off))
	return len(b), nil
}

func (f *memFile) Size() (int64, error) {
	defer f.lock()()
	return int64(len(f.node.data)), nil
}

func (f *memFile) Sync() error {
	defer f.lock()()
	f.node.sync()
	return nil
}

func (f *memFile) Close() error {
	defer f.lock()()
	f.node = nil
	return nil
}

func (f *memFile) SyncData() error              { return f.Sync() }
func (*memFile) Preallocate(int64, int64) error { return nil }
func (*memFile) Truncate(int64) error           { return nil }
