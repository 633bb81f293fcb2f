package statetest

import (
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// specimen is an input of the workload that is kept for the search in fields.go.
type specimen struct {
	*submission
	document

	origin origin
	user   string // the name of the Key that signs its copies
	fields []field
}

// origin is a machine at the beginning of a step.
type origin struct {
	run, steps int
	main       replica
	state      statedb.Image
	rushed     int
	shadowed   bool
}

// stage is the operations, or the queries, of one version.
type stage struct {
	version  uint32
	function string
}

func (s *specimen) stage() stage { return stage{s.call.version, s.call.function} }

// trait is a reason to keep the first input that has it.
type trait struct {
	stage     stage
	succeeded bool
	text      string
}

const (
	namesMax    = 1000 // of fields
	childrenMax = 64   // names in one object, so that the keys of a map leave room for other fields
	verbsMax    = 16   // for one name
)

// verbPattern matches a text that may name a kind of operation.
var verbPattern = regexp.MustCompile(`^[A-Za-z_./-]{1,32} ?$`)

// collection has a few inputs that together have all fields and verbs of the workload, in each stage.
type collection struct {
	specimens              []*specimen
	traits                 map[trait]bool
	names, children, verbs boundedSets
	incomplete             bool // a name was left out
}

// boundedSets has a set of strings for each key.
type boundedSets map[string]map[string]bool

// admit adds a member to a set unless that is full, and reports whether the set has it.
func (b boundedSets) admit(key, member string, most int) bool {
	if b[key] == nil {
		b[key] = make(map[string]bool)
	}
	if len(b[key]) < most {
		b[key][member] = true
	}
	return b[key][member]
}

func newCollection() *collection {
	return &collection{traits: make(map[trait]bool), names: boundedSets{}, children: boundedSets{}, verbs: boundedSets{}}
}

// offer keeps an intact input if it has a new trait.
func (c *collection) offer(sent submission, from origin) {
	s := &specimen{submission: &sent, origin: from, user: stranger}
	payload := sent.data
	if e, err := signed.Parse(sent.data); err == nil {
		payload, s.user = e.Payload, nameOf(e.User)
	} else if q, err := signed.ParseQuery(sent.data); err == nil {
		payload, s.user = q.Payload, nameOf(q.User)
	} else if sent.payload != nil {
		payload = sent.payload
	}
	s.document = parseDocument(payload)
	s.fields = c.admitFields(s.root)

	known := len(c.traits)
	for _, text := range c.traitsOf(s) {
		c.traits[trait{s.stage(), s.call.succeeded(), text}] = true
	}
	if len(c.traits) > known {
		c.specimens = append(c.specimens, s)
	}
}

// stranger signs in place of a user whose key is not a result of Key.
const stranger = "stranger"

func nameOf(user crypto.PublicKey) string {
	if name, ok := keyNames.Load(crypto.FormatPublic(user)); ok {
		return name.(string)
	}
	return stranger
}

// admitFields returns the first field of each name in a document, within the bounds.
func (c *collection) admitFields(root any) (fields []field) {
	admitted := map[string]bool{"": true}
	for _, f := range (field{value: root}).flatten() {
		switch {
		case admitted[f.name]:
		case admitted[f.parent] && c.children.admit(f.parent, f.name, childrenMax) && c.names.admit("", f.name, namesMax):
			admitted[f.name] = true
			fields = append(fields, f)
		default:
			c.incomplete = true
		}
	}
	return fields
}

// traitsOf tries to tell kinds of operations apart, by their verbs and by the fields that they set.
func (c *collection) traitsOf(s *specimen) []string {
	traits := []string{""} // each stage needs a specimen, even without JSON
	if signed.IsQuery(s.data) {
		traits = append(traits, "signed")
	}
	addVerb := func(name string, value any) {
		verb, _ := value.(string)
		if verbPattern.MatchString(verb) && c.verbs.admit(name, verb, verbsMax) {
			traits = append(traits, name+"="+verb)
		}
	}
	addVerb("", string(s.prefix))
	for _, f := range s.fields {
		isZero := f.value == nil || f.value == false || f.value == "" || f.value == json.Number("0")
		traits = append(traits, fmt.Sprint(f.name, isZero))
		if len(f.path) == 1 {
			addVerb(f.name, f.value)
		}
	}
	return traits
}
