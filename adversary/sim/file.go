package sim

import (
	"bytes"
	"errors"
	"reflect"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// TOML encodes the scenario as a scenario file. It omits fields that have their zero value.
func (s Scenario) TOML() []byte {
	text, err := configfile.Marshal(s, "")
	if err != nil {
		panic(err) // a Scenario is plain data, so this cannot happen
	}
	return text
}

// TraceHash is the label of the trace hash in the header comment of a scenario file. It marks a file that a program
// wrote after running the scenario.
const TraceHash = "Trace hash"

// ParseScenario reads and validates a scenario. An unknown key is an error. Options matter only if they add behaviours.
// Use ReadScenario for files that people write.
func ParseScenario(b []byte, with ...Option) (Scenario, error) {
	s, _, err := parse("", b, with)
	return s, err
}

// ReadScenario reads a scenario file that a person may have written. Errors wrap ErrScenario and name the file, line
// and key. Faults that can never occur are returned as warnings. If none of the faults can occur, the file is refused,
// unless it contains [TraceHash], because a recorded run must replay unchanged.
func ReadScenario(name string, b []byte, with ...Option) (s Scenario, warnings []error, err error) {
	s, about, err := parse(name, b, with)
	if err != nil {
		return s, nil, err
	}
	played := bytes.Contains(b, []byte(TraceHash))
	if reflect.ValueOf(s).IsZero() && !played {
		about.Wrong("", "is empty; set at least one key, such as seed or replicas")
		return s, nil, fileError{about.Err()}
	}
	if f := s.hopeless(); f != nil && !played {
		about.Wrong(f.key, "%v", f.what)
		return s, nil, fileError{about.Err()}
	}
	can := s.faults()
	for _, i := range s.Idle() {
		if !i.generated || s.TurnMax == 0 { // Generate always sets TurnMax
			can--
		}
		list, _, _ := strings.Cut(i.Key, "[") // the line number identifies the entry
		about.Wrong(i.Key, "%s: %s", list, i.Why)
	}
	if warnings = about.Errors(); len(warnings) > 0 && can == 0 && !played {
		return s, nil, fileError{about.Err()}
	}
	return s, warnings, nil
}

func parse(name string, b []byte, with []Option) (s Scenario, about *configfile.TOML, err error) {
	about, err = configfile.ReadTOML(name, b, bounds, &s)
	if err != nil {
		return Scenario{}, nil, fileError{err}
	}
	if s.Levels == (Levels{}) && (about.Has("levels") || about.Has("levels.first")) {
		s.Levels.Period = defaultPeriod // the table names level 0, which the zero value does not
	}
	var w World
	for _, o := range with {
		o(&w)
	}
	if f, ok := errors.AsType[*fault](s.validate(w.behaviour)); ok {
		about.Wrong(f.key, "%v", f.what)
		return s, nil, fileError{about.Err()}
	}
	return s, about, nil
}

// fileError is an error about a scenario file. Its text does not mention this package.
type fileError struct{ error }

func (e fileError) Unwrap() error        { return e.error }
func (e fileError) Is(target error) bool { return target == ErrScenario }
