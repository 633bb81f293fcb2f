package decode

import (
	"reflect"
	"regexp"
	"strconv"
)

// attemptedTag also matches what reflect would overlook, such as since:2 or json:"a,since=2".
var attemptedTag = regexp.MustCompile(`(?i)\bsince\s*[:=]`)

// since returns the version in which a field begins.
func since(f reflect.StructField) uint32 {
	attempts := len(attemptedTag.FindAllString(string(f.Tag), 2))
	if attempts == 0 {
		return 0
	}
	version, err := strconv.ParseUint(f.Tag.Get("since"), 10, 32)
	if err != nil || attempts > 1 {
		misuse(`field %s has the malformed tag %#q; write it like json:"name" since:"2"`, f.Name, f.Tag)
	}
	return uint32(version)
}

// newestTag checks all since tags below t, and returns their highest version. If t is part of a type that decodes
// itself, then owner is that type.
func newestTag(t, owner reflect.Type, seen map[[2]reflect.Type]bool) (newest uint32) {
	if owner == nil && decodesItself(t) {
		owner = t
	}
	if seen[[2]reflect.Type{t, owner}] {
		return 0
	}
	seen[[2]reflect.Type{t, owner}] = true

	switch t.Kind() {
	case reflect.Map:
		return max(newestTag(t.Key(), owner, seen), newestTag(t.Elem(), owner, seen))
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return newestTag(t.Elem(), owner, seen)
	case reflect.Struct:
		for f := range t.Fields() {
			version := since(f)
			if version > 0 && f.Anonymous && decodesItself(pointee(f.Type)) {
				misuse("embedding %v changes the methods of %v in all versions; give the field a name", f.Type, t)
			}
			if version > 0 && owner != nil {
				misuse("the since tag of field %s has no effect, because %v decodes itself; remove that method", f.Name, owner)
			}
			newest = max(newest, version, newestTag(f.Type, owner, seen))
		}
	}
	return newest
}
