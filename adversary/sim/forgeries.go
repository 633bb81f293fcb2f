package sim

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forgeries tells the trace which messages of a Byzantine replica its correct core has not made. It compares what enters
// the behaviour with what leaves it, so it works for any behaviour. It is used only if the run is watched.
type forgeries struct {
	honest  map[message.Message]bool // everything that has entered the behaviour, which may send it later
	current message.Message          // the one that the behaviour is handling, or nil
	note    string                   // for the message that is being sent
}

// differencesMax is the number of changed fields that a note names.
const differencesMax = 4

// noting returns a Sender that records the messages that it passes to lie.
func (f *forgeries) noting(lie liar.Sender) liar.Sender {
	f.honest = map[message.Message]bool{}
	return func(to message.ReplicaID, m message.Message) {
		f.honest[m], f.current = true, m
		lie(to, m)
		f.current = nil
	}
}

// judge sets the note for a message that leaves the behaviour. It returns a function that restores the previous note,
// because a behaviour that watches the links may send another message in the meantime.
func (f *forgeries) judge(m message.Message) (restore func()) {
	old := f.note
	f.note = f.compare(m)
	return func() { f.note = old }
}

// compare says how a message differs from those of the core, or returns "".
func (f *forgeries) compare(m message.Message) string {
	if f.honest[m] {
		return ""
	}
	if reflect.TypeOf(m) != reflect.TypeOf(f.current) {
		return "added by its behaviour"
	}
	fields := differences("", reflect.ValueOf(m), reflect.ValueOf(f.current))
	if len(fields) == 0 {
		return ""
	}
	if len(fields) > differencesMax {
		fields = append(fields[:differencesMax], "more")
	}
	return "differs from the correct message in " + strings.Join(fields, ", ")
}

// differences returns the paths of the exported fields in which two values of one type differ.
func differences(path string, a, b reflect.Value) (fields []string) {
	switch kind := a.Kind(); {
	case kind == reflect.Pointer && !a.IsNil() && !b.IsNil():
		return differences(path, a.Elem(), b.Elem())
	case kind == reflect.Struct:
		for i := range a.NumField() {
			if f := a.Type().Field(i); f.IsExported() {
				fields = append(fields, differences(path+"."+f.Name, a.Field(i), b.Field(i))...)
			}
		}
	case kind == reflect.Slice && a.Len() == b.Len() && a.Type().Elem().Kind() != reflect.Uint8:
		for i := range a.Len() {
			fields = append(fields, differences(fmt.Sprintf("%s[%d]", path, i), a.Index(i), b.Index(i))...)
		}
	case !reflect.DeepEqual(a.Interface(), b.Interface()):
		return []string{strings.TrimPrefix(path, ".")}
	}
	return fields
}

// forgery returns the note for the message that an endpoint is sending.
func (w *World) forgery(from int) string {
	if from >= len(w.hosts) || w.hosts[from].liar == nil {
		return ""
	}
	return w.hosts[from].liar.note
}
