package solo

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
)

// value is a part of the state that differs between two replicas.
type value struct {
	path  string // such as Bank.OnHold[3]
	sides [2]string
}

const (
	stepsMax = 200_000 // values that are visited in a state; the rest is not compared
	depthMax = 40

	excerptBefore = 16 // equal bytes that an excerpt shows before the first difference
	excerptLength = 60
)

// Texts for the difference between a nil slice and an empty one, which rarely matters.
const (
	nilSlice   = "nil slice"
	emptySlice = "empty slice"
)

// view is a readable copy of an application's state.
type view struct {
	description string // from DescribeState
	parts       *parts
	adapted     bool // the description is an adapter's, and the parts are its program's

	store   storeprobe.Store // nil unless the application is on package state
	entries map[string][]byte
}

func viewOf(a pbft.Application) *view {
	_, adapted := a.(Adapter)
	return &view{pbft.DescribeState(a), newParts(a), adapted, storeprobe.Of(a), storeprobe.Entries(a)}
}

// compareValues returns the differences between two states: lines of their descriptions if those differ, and otherwise
// fields, elements and entries. For an adapter it returns both.
func compareValues(one, two *view) (list []value) {
	if list = compareEntries(one.store, one.entries, two.entries); list != nil && one.description == two.description {
		return list
	}
	if one.description != two.description {
		list = compareLines(one.description, two.description)
		if !one.adapted {
			return list
		}
	}
	return append(list, withoutEmptySlices(compareParts(one.parts, two.parts))...)
}

// withoutEmptySlices leaves out the differences between nil and empty slices, unless there are no others.
func withoutEmptySlices(list []value) []value {
	others := slices.DeleteFunc(slices.Clone(list), func(v value) bool { return v.sides[0] == nilSlice || v.sides[1] == nilSlice })
	if len(others) == 0 {
		return list
	}
	return others
}

func compareParts(first, second *parts) (list []value) {
	for _, path := range first.order {
		a, b := first.shape[path], second.shape[path]
		if a != "" && b != "" && a != b {
			list = append(list, value{path, [2]string{a, b}})
		} else if a, b := first.text[path], second.text[path]; a != b {
			list = append(list, value{path, [2]string{a, b}})
		}
	}
	for _, path := range second.order {
		if !first.known[path] && second.text[path] != "" {
			list = append(list, value{path, [2]string{"", second.text[path]}})
		}
	}
	return list
}

// compareLines returns the lines that only one of two texts has, side by side.
func compareLines(a, b string) (list []value) {
	var only [2][]string
	for i, text := range [2]string{a, b} {
		other := "\n" + [2]string{b, a}[i] + "\n"
		for line := range strings.Lines(text) {
			if line = strings.TrimSuffix(line, "\n"); !strings.Contains(other, "\n"+line+"\n") {
				only[i] = append(only[i], line)
			}
		}
	}
	for i := range max(len(only[0]), len(only[1])) {
		v := value{path: "state"}
		for side := range only {
			if i < len(only[side]) {
				v.sides[side] = only[side][i]
			}
		}
		list = append(list, v)
	}
	return list
}

// excerpts returns the parts of two snapshots around their first difference.
func excerpts(one, two []byte) (a, b string) {
	at := 0
	for at < min(len(one), len(two)) && one[at] == two[at] {
		at++
	}
	at = max(0, at-excerptBefore)
	return excerpt(one, at), excerpt(two, at)
}

func excerpt(b []byte, at int) string {
	to := min(len(b), at+excerptLength)
	s := pbft.DescribeOp(nil, b[at:to])
	if at > 0 {
		s = "..." + s
	}
	if to < len(b) {
		s += "..."
	}
	return s
}

// parts are the fields, elements and entries of an application's state, by path.
type parts struct {
	order  []string
	known  map[string]bool         // the paths in order
	text   map[string]string       // of leaves
	shape  map[string]string       // of values that can be nil: whether they are
	above  map[unsafe.Pointer]bool // pointers on the current path, to stop at cycles
	steps  int
	lent   [][]byte // memory of operations or results
	kept   string   // the first part that points into lent
	opaque bool     // the state has a closure or a database
	pkg    string   // of the application's type, or of the embedded type that is being visited
}

func newParts(a pbft.Application, lent ...[]byte) *parts {
	p := &parts{
		known: map[string]bool{}, text: map[string]string{}, shape: map[string]string{}, above: map[unsafe.Pointer]bool{}, lent: lent,
	}
	if storeprobe.InMemory(a) == nil { // the fields of a plain store are not the user's
		p.add(rootName(a), reflect.ValueOf(subject(a)), 0)
	}
	return p
}

// rootName returns the name of the application's type, with which all paths begin.
func rootName(a pbft.Application) string {
	t := reflect.TypeOf(subject(a))
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Name()
}

func (p *parts) visit(path string) {
	if !p.known[path] {
		p.known[path], p.order = true, append(p.order, path)
	}
}

func (p *parts) leaf(path, text string) {
	p.visit(path)
	p.text[path] = text
}

// addShape records whether a value is nil. A slice that has elements is compared by those alone.
func (p *parts) addShape(path string, v reflect.Value) {
	var shapes [2]string
	switch v.Kind() {
	case reflect.Map, reflect.Pointer, reflect.Interface, reflect.Func, reflect.Chan:
		shapes = [2]string{"nil", "not nil"}
	case reflect.Slice:
		if v.Len() > 0 {
			return
		}
		shapes = [2]string{nilSlice, emptySlice}
	default:
		return
	}
	p.visit(path)
	p.shape[path] = shapes[1]
	if v.IsNil() {
		p.shape[path] = shapes[0]
	}
}

func (p *parts) add(path string, v reflect.Value, depth int) {
	p.steps++
	if p.steps > stepsMax || depth > depthMax {
		return
	}
	p.addShape(path, v)
	switch v.Kind() {
	case reflect.Pointer:
		if at := v.UnsafePointer(); at != nil && !p.above[at] {
			p.above[at] = true
			p.add(path, v.Elem(), depth+1)
			delete(p.above, at)
		}
	case reflect.Interface:
		if !v.IsNil() {
			p.add(path, v.Elem(), depth+1)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			p.leaf(path, timeOf(v).String())
			return
		}
		p.addStruct(path, v, depth)
	case reflect.Map:
		p.addMap(path, v, depth)
	case reflect.Slice, reflect.Array:
		p.addList(path, v, depth)
	case reflect.String:
		if strings.Contains(v.String(), dirPrefix) { // each instance has its own directory
			return
		}
		p.holds(path, unsafe.StringData(v.String()), v.Len())
		p.leaf(path, pbft.DescribeOp(nil, []byte(v.String())))
	case reflect.Func:
		p.opaque = p.opaque || !v.IsNil()
	case reflect.Chan, reflect.UnsafePointer, reflect.Uintptr, reflect.Invalid:
	default:
		p.leaf(path, fmt.Sprint(v))
	}
}

// addStruct leaves out databases and files, which it recognizes as types of another package with a Close method. Their
// internals always differ, and their goroutines may be changing them.
func (p *parts) addStruct(path string, v reflect.Value, depth int) {
	t, outer := v.Type(), p.pkg
	defer func() { p.pkg = outer }()
	if _, closes := reflect.PointerTo(t).MethodByName("Close"); closes && p.pkg != "" && t.PkgPath() != p.pkg && t.PkgPath() != "" {
		p.opaque = true
		return
	}
	own := cmp.Or(outer, t.PkgPath())
	for i := range v.NumField() {
		p.pkg = own
		if t.Field(i).Anonymous && isApplication(v.Field(i).Type()) {
			p.pkg = ""
		}
		p.add(path+"."+t.Field(i).Name, v.Field(i), depth+1)
	}
}

// isApplication reports whether a type is an application, of this engine or of an adapter, that another one may embed.
func isApplication(t reflect.Type) bool {
	if t.Kind() == reflect.Struct {
		t = reflect.PointerTo(t)
	}
	_, executes := t.MethodByName("Execute")
	_, finalizes := t.MethodByName("FinalizeBlock")
	return executes || finalizes
}

func (p *parts) addMap(path string, v reflect.Value, depth int) {
	entries := make(map[string]reflect.Value, v.Len())
	for it := v.MapRange(); it.Next(); {
		key := it.Key()
		name := fmt.Sprint(key)
		if key.Kind() == reflect.String {
			p.holds(path, unsafe.StringData(key.String()), key.Len())
			name = strconv.Quote(name)
		}
		entries[name] = it.Value()
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		p.add(path+"["+name+"]", entries[name], depth+1)
	}
}

func (p *parts) addList(path string, v reflect.Value, depth int) {
	if v.Type().Elem().Kind() != reflect.Uint8 {
		for i := range v.Len() {
			p.add(fmt.Sprintf("%s[%d]", path, i), v.Index(i), depth+1)
		}
		return
	}
	b := make([]byte, v.Len())
	for i := range b {
		b[i] = byte(v.Index(i).Uint())
	}
	if v.Kind() == reflect.Slice && v.Len() > 0 {
		p.holds(path, (*byte)(v.UnsafePointer()), v.Len())
	}
	p.leaf(path, pbft.DescribeOp(nil, b))
}

// holds records the first part that points into p.lent.
func (p *parts) holds(path string, at *byte, n int) {
	for _, b := range p.lent {
		if p.kept == "" && n > 0 && overlap(unsafe.Slice(at, n), b) {
			p.kept = path
		}
	}
}

// timeOf reads a time.Time from a field that may be unexported, by copying its first two words. It drops the location.
func timeOf(v reflect.Value) time.Time {
	var t time.Time
	words := (*struct {
		wall uint64
		ext  int64
	})(unsafe.Pointer(&t))
	words.wall, words.ext = v.Field(0).Uint(), v.Field(1).Int()
	return t.Round(0)
}
