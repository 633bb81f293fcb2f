package disk

import (
	"path/filepath"
	"slices"
)

// Content returns a copy of a file as the running system sees it, or nil if the file is missing or empty. Odds do not
// apply.
func (d *FS) Content(name string) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.names[filepath.Clean(name)]; f != nil && len(f.cache) > 0 {
		return slices.Clone(f.cache)
	}
	return nil
}

// SetContent overwrites or creates a file as another program would. Open handles see the change, and it is durable at
// once. Odds and Capacity do not apply. The directory must exist.
func (d *FS) SetContent(name string, content []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name = filepath.Clean(name)
	f := d.names[name]
	if f == nil {
		f = &inode{name: name}
	}
	f.cache, f.platter, f.dirty = slices.Clone(content), slices.Clone(content), nil
	d.changeDurably(rename{dir: filepath.Dir(name), name: name, file: f})
}

// Delete removes a file, if it exists, as another program would. Open handles keep the content, and the removal is
// durable at once.
func (d *FS) Delete(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name = filepath.Clean(name)
	d.changeDurably(rename{dir: filepath.Dir(name), old: name})
}

// changeDurably applies a change of names and makes it durable. Earlier changes in its directory become durable too,
// because a crash could otherwise apply them after this one.
func (d *FS) changeDurably(r rename) {
	d.change(r)
	d.pending = slices.DeleteFunc(d.pending, func(p rename) bool {
		if p.dir == r.dir {
			p.apply(d.durable)
		}
		return p.dir == r.dir
	})
}

// LeaveFree sets Capacity so that the files can grow by the given number of bytes. A negative number removes the limit.
// Unlike an assignment to Capacity, it is safe while the disk is in use.
func (d *FS) LeaveFree(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Capacity = 0
	if bytes >= 0 {
		d.Capacity = max(d.used()+bytes, 1)
	}
}
