// Package storeprobe lets package adversary inspect a state.Store without importing packages state and statetest, which
// depend on Pebble (ADR 089).
package storeprobe

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Store has the methods of a state.Store that the test tools need.
type Store interface {
	// Function returns the field of state.Config with this name, which may be a nil function.
	Function(name string) any
	// EditionWarning returns a warning if the rules still have edition 0 in their newest version, or else "".
	// It applies to a genesis below message.FoundingLevel.
	EditionWarning(initialData string) string
	Edition() int
	// CheckReset returns an error if replicas would not offer the next version, because its migration writes the initial
	// state again. It leaves the state unchanged.
	CheckReset(initialData string, version uint32) error
	// Entries returns a copy of the whole database.
	Entries() map[string][]byte
	// Differences words the entries that differ, beginning with the application's keys.
	Differences(one, two map[string][]byte) []Difference
	// InMemory returns a constructor of empty stores in memory with the same rules. It returns nil if app only embeds
	// the store, because the rules may then not work without app.
	InMemory(app any) func() pbft.Application

	OnFailure(func(function, subject string, err error))
	OnPanic(func(extension.Panic))
	// FailOnPanic lets a panic of Apply or Expire pass through Execute in every edition, unless OnPanic has asked for it.
	FailOnPanic()
	// OnCharge has report called after each call of Apply, Expire and Migrate.
	OnCharge(report func(Charge))
	KeepsTime() bool
	Agenda() *readings.Agenda
	ReadingDue(key message.PublicKey, members *message.Members, earliest, latest uint64) []byte
	NextDeadline() (time.Time, bool)
}

// Charge is what one call has read and written, including writes that changed nothing or were undone. It decides whether
// the call exceeds its limit, which operations are postponed, and how many deadlines a block runs (spec X14, X16).
type Charge struct {
	Written int // as state.WritesMax counts
	Spent   int // as the block's budget counts, which adds the events that were removed

	ReadEntries, ReadBytes int64 // 0 before edition 2 (spec X22)
}

// String describes the charge for a report.
func (c Charge) String() string {
	text := fmt.Sprintf("%d bytes", c.Written)
	if c.Spent != c.Written {
		text += fmt.Sprintf(", and %d for removed events", c.Spent-c.Written)
	}
	if c.ReadEntries > 0 {
		text += fmt.Sprintf(", and reads of %d bytes (entries: %d)", c.ReadBytes, c.ReadEntries)
	}
	return text
}

// ChargeAdvice explains to the author of a release why charges must not change.
const ChargeAdvice = "What a call is charged decides which operations are postponed and how many deadlines a block runs, " +
	"so replicas with different charges diverge under load. Writes count even if they change nothing or are undone. " +
	"From edition 2 on, reads count too. Keep the charges of old versions exactly, and make this change in a new version."

// Of returns the store of an application, or nil if that is not on package state.
func Of(app any) Store {
	s, _ := extension.As[Store](app)
	return s
}

// InMemory is Store.InMemory for any application.
func InMemory(app any) func() pbft.Application {
	if s := Of(app); s != nil {
		return s.InMemory(app)
	}
	return nil
}

// Entries is Store.Entries for any application.
func Entries(app any) map[string][]byte {
	if s := Of(app); s != nil {
		return s.Entries()
	}
	return nil
}

// Has reports whether an application has a method with a name, or has set that function in its state.Config.
func Has(app any, name string) bool {
	if s := Of(app); s != nil && Locate(s.Function(name)) != "" {
		return true
	}
	return app != nil && reflect.ValueOf(app).MethodByName(name).IsValid()
}

// ErrPastFailure is state.ErrPastFailure.
var ErrPastFailure = errors.New("state: this migration repeats a failure of an earlier release")

// OnFailedMigration has failed called if an application is on package state and its Migrate fails. A replica would keep
// the old version, but a test must not pass.
func OnFailedMigration(app any, failed func(error)) {
	s := Of(app)
	if s == nil {
		return
	}
	s.OnFailure(func(function, version string, err error) {
		if function == "Migrate" && !errors.Is(err, ErrPastFailure) {
			failed(fmt.Errorf("the migration to version %s fails: %w (%s)", version, err, Locate(s.Function(function))))
		}
	})
}

// FailOnPanic is Store.FailOnPanic for any application. A replica would go on, but a test must not pass.
func FailOnPanic(app any) {
	if s := Of(app); s != nil {
		s.FailOnPanic()
	}
}

// PanicAdvice explains to the author of a release how to fix a panic that has become a result.
const PanicAdvice = "The old release panics here, and a cluster may have recorded that result. So put the fix into a new version. " +
	"In the old versions, return state.ErrPanic at the very place of the panic. Do not move that test to the beginning of the function: " +
	"the writes before the panic are charged although they are discarded, and an operation keeps those before Tx.Keep. " +
	"From edition 2 on, the reads before it count too."

// Difference is an entry that differs between two states, as printable text.
type Difference struct {
	Name  string
	Sides [2]string // "missing" for an absent entry
}

// Write words the difference as a write that leads from the first side to the second.
func (d Difference) Write() string {
	isKey, gone := strings.HasPrefix(d.Name, "key "), d.Sides[1] == "missing"
	switch {
	case isKey && gone:
		return "deletes " + d.Name
	case isKey:
		return "sets " + d.Name + " = " + d.Sides[1]
	case gone:
		return "removes " + d.Sides[0]
	}
	return "adds " + d.Sides[1]
}

// The members' clocks in a test begin at Start, and do not pass End. The simulated clock of the host is either before
// Start or after End.
var (
	Start = time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)
	End   = Start.AddDate(150, 0, 0)
)

// ToDeadline returns the time at which the next deadline is due, or now if there is none between now and End.
func ToDeadline(s Store, now time.Time) time.Time {
	if at, ok := s.NextDeadline(); ok && at.After(now) && at.Before(End) {
		return at
	}
	return now
}

// Readings returns the operations that the members would submit now, if their clocks were exact. All earlier readings
// must have come from this function, so that either all members owe one or none does.
func Readings(s Store, members *message.Members, now time.Time) (ops []pbft.Op) {
	ns := uint64(now.UnixNano())
	for i := range members.Len() {
		key := members.At(i).Key
		data := s.ReadingDue(key, members, ns, ns)
		if data == nil {
			break
		}
		ops = append(ops, pbft.Op{Client: key, Data: data, Members: members})
	}
	return ops
}

// ChildVariable is set in the environment of the child processes of adversary.Check.
const ChildVariable = "TWOTHIRDS_CHILD_SITE"

// InChild reports whether this process is such a child.
func InChild() bool { return os.Getenv(ChildVariable) != "" }

// Scripted is an application whose operations are the steps of a test. It checks each step itself and words its own
// reports. Package solo varies its conditions, compares two of them, and reduces the steps.
type Scripted interface {
	// Violation returns the kind of rule that a step has broken, or "". Reduction keeps the kind.
	Violation() string
	// Variants returns steps that may replace a step during reduction. The first is its simplest form.
	Variants(step []byte) [][]byte
	// Variables returns values for the environment variables that the rules may read.
	Variables() map[string]string
	// Report words a finding, in one line and in full. other is the second replica.
	Report(other Scripted, f Finding) (what, text string)
}

// Finding is a failure of two Scripted replicas.
type Finding struct {
	Steps      int       // the failure shows at the last of so many steps
	Summary    string    // why the replicas differ, with $ for the function; "" for a violation
	Sides      [2]string // labels of the replicas
	Advice     string
	Reproduced bool // by a replay on new replicas
}
