package decode

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// A field is a struct field that JSON can set, possibly through embedded structs.
type field struct {
	name   string
	index  []int // for reflect.Type.FieldByIndex
	tagged bool  // the name comes from the json tag
	quoted bool  // the option "string" applies
	shape  *shape
}

func (f field) is(other field) bool { return slices.Equal(f.index, other.index) }

// rank orders the fields of one name. The lowest wins.
func (f field) rank() int {
	if f.tagged {
		return 2 * len(f.index)
	}
	return 2*len(f.index) + 1
}

// fieldsOf returns the fields that Go 1.26's encoding/json would find if t lacked those of later versions, in the order of
// their declaration. Of several fields with one name, the least nested wins, and then a tagged one. A tie removes the name.
func fieldsOf(t reflect.Type, version uint32, names naming) (fields []field) {
	all := candidates(t, version, names)
	for i, f := range all {
		rival := func(other field) bool { return other.name == f.name && other.rank() <= f.rank() }
		if !slices.ContainsFunc(all[:i], rival) && !slices.ContainsFunc(all[i+1:], rival) {
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, func(a, b field) int { return slices.Compare(a.index, b.index) })
	return fields
}

// candidates lists the fields of t and its embedded structs, breadth first. As in encoding/json, a struct that is
// embedded repeatedly contributes its own fields each time, but its embedded structs only once.
func candidates(t reflect.Type, version uint32, names naming) (all []field) {
	type embedding struct {
		typ   reflect.Type
		index []int
	}
	expanded := make(map[reflect.Type]bool)
	for queue := []embedding{{typ: t}}; len(queue) > 0; queue = queue[1:] {
		parent := queue[0]
		for member := range parent.typ.Fields() {
			typ := pointee(member.Type)
			embedded := member.Anonymous && typ.Kind() == reflect.Struct
			if since(member) > version || member.Tag.Get("json") == "-" || !member.IsExported() && !embedded {
				continue
			}
			f := newField(member, parent.index, names)
			if f.tagged || !embedded {
				all = append(all, f)
			} else if !expanded[parent.typ] {
				queue = append(queue, embedding{typ, f.index})
			}
		}
		expanded[parent.typ] = true
	}
	return all
}

// A naming decides which names a json tag can give to a field.
type naming int

const (
	// lenientName accepts the letters and digits of Unicode 15, and most of the punctuation of ASCII.
	lenientName naming = iota
	// strictName takes all characters beyond ASCII for letters, because each release of Unicode adds some.
	strictName
)

var (
	lenientPattern = regexp.MustCompile(`^[\pL\p{Nd} !#-&(-/:-@\[\]^_{-~]+$`)
	strictPattern  = regexp.MustCompile(`^[[:^ascii:][:alnum:] !#-&(-/:-@\[\]^_{-~]+$`)
)

func (n naming) accepts(name string) bool {
	if n == strictName {
		return strictPattern.MatchString(name)
	}
	return lenientPattern.MatchString(name) && (stdJSON || !strings.ContainsFunc(name, isUnassigned))
}

func newField(member reflect.StructField, parent []int, names naming) field {
	options := strings.Split(member.Tag.Get("json"), ",")
	name := options[0]
	if !names.accepts(name) {
		name = ""
	}
	kind := pointee(member.Type).Kind()
	scalar := kind <= reflect.Float64 || kind == reflect.String
	return field{
		name:   cmp.Or(name, member.Name),
		index:  slices.Concat(parent, member.Index),
		tagged: name != "",
		quoted: scalar && slices.Contains(options[1:], "string"),
	}
}

// exact returns the position of the field with that name, or -1.
func exact(fields []field, name []byte) int {
	for i := range fields {
		if fields[i].name == string(name) {
			return i
		}
	}
	return -1
}
