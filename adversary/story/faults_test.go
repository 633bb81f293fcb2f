package story

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// notFaults lists the fields of a scenario that configure the cluster, its load or the run. All others inject faults.
var notFaults = strings.Fields(`
	Name About Test Seed Replicas Decisions Until Interval Window Clients Burst Wide Prefer Home Ahead OpsBlock Sessions
	Bundle OpBytes OpSize Answer Encode Keep Padding Trickle Watch Reads Pages MemberReads QueryViews Dispersal ChargeFactor ReplyBytes
	DeferWrites Rations Views Pool Beyond Heavy Joiners Unsigned Heal TurnMax Beat SyncMax ExecMax Load Limit Cap Term
	SessionWindow ClientWindow Quiet Links.DelayMin Links.DelayMax Links.InOrder Levels.Period Levels.First
	Changes.Voters Changes.Observers Changes.At Changes.Plain`)

// leaves returns the paths of all fields of a type that are neither structs nor lists of structs.
func leaves(t reflect.Type) (paths []string) {
	for f := range t.Fields() {
		inner := f.Type
		if inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		if inner.Kind() != reflect.Struct {
			paths = append(paths, f.Name)
			continue
		}
		for _, path := range leaves(inner) {
			paths = append(paths, f.Name+"."+path)
		}
	}
	return paths
}

// field returns a field by its path. It gives each list on the way an element.
func field(sc *sim.Scenario, path string) reflect.Value {
	v := reflect.ValueOf(sc).Elem()
	for name := range strings.SplitSeq(path, ".") {
		if v.Kind() == reflect.Slice {
			v = firstElement(v)
		}
		v = v.FieldByName(name)
	}
	return v
}

func firstElement(list reflect.Value) reflect.Value {
	if list.Len() == 0 {
		list.Set(reflect.MakeSlice(list.Type(), 1, 1))
	}
	return list.Index(0)
}

// fill gives a field a value other than zero. A name gets one under which most other fields matter.
func fill(v reflect.Value) {
	names := map[string]string{"DiskFault": string(sim.Slow), "Deed": string(sim.Delay), "FloodKind": string(sim.FloodOperations)}
	switch {
	case v.Kind() == reflect.Slice:
		fill(firstElement(v))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String && names[v.Type().Name()] != "":
		v.SetString(names[v.Type().Name()])
	case v.Kind() == reflect.String:
		v.SetString("silent")
	case v.CanUint():
		v.SetUint(2)
	default:
		v.SetInt(2)
	}
}

// described returns the words for the faults of a scenario, without running it.
func described(sc sim.Scenario) (words string) {
	s := &Story{Scenario: sc}
	s.listParticipants()
	for _, f := range s.listFaults() {
		words += fmt.Sprintln(f.Text, f.Parts)
	}
	return words
}

// Each field that injects a fault changes the description of the faults, either alone or once another field of the same
// fault is set. A new field fails here until listFaults describes it, or notFaults lists it.
func TestEveryFieldIsDescribed(t *testing.T) {
	all := leaves(reflect.TypeFor[sim.Scenario]())
	require.Subset(t, all, notFaults)
	for _, path := range all {
		if slices.Contains(notFaults, path) {
			continue
		}
		parent := path[:strings.LastIndex(path, ".")+1]

		matters := slices.ContainsFunc(all, func(other string) bool {
			if other != path && (parent == "" || !strings.HasPrefix(other, parent)) {
				return false
			}
			sc := sim.Scenario{Replicas: 4, Heal: clock.Second}
			if other != path {
				fill(field(&sc, other))
			}
			v := field(&sc, path)
			before := described(sc)
			fill(v)
			return described(sc) != before
		})

		require.True(t, matters, "the timeline does not describe Scenario.%s", path)
	}
}

// choices returns the names that the schema of scenarios allows for a key.
func choices(schema any, key string) (names []string) {
	object, _ := schema.(map[string]any)
	for k, inner := range object { // order: only the set matters
		property, _ := inner.(map[string]any)
		if list, ok := property["enum"].([]any); ok && k == key {
			for _, name := range list {
				names = append(names, fmt.Sprint(name))
			}
		}
		names = append(names, choices(inner, key)...)
	}
	return names
}

// Each kind of disk fault, flood and rule has words. A disk fault is tolerated if Validate does not count it against f.
func TestEveryKindIsDescribed(t *testing.T) {
	b, err := os.ReadFile("../../docs/scenario.schema.json")
	require.NoError(t, err)
	var schema any
	require.NoError(t, json.Unmarshal(b, &schema))
	for _, key := range []string{"fault", "kind", "do"} {
		require.NotEmpty(t, choices(schema, key), key)
	}

	for _, name := range choices(schema, "fault") {
		f := sim.DiskFault(name)
		require.Contains(t, diskFaults, f)
		require.Equal(t, !countsAgainstF(f), diskFaults[f].tolerated, name)
	}
	for _, name := range choices(schema, "kind") {
		require.Contains(t, floodKinds, sim.FloodKind(name))
	}
	for _, name := range choices(schema, "do") {
		require.Contains(t, deeds, sim.Deed(name))
	}
}

// countsAgainstF reports whether four replicas cannot tolerate a disk fault along with another faulty replica.
func countsAgainstF(f sim.DiskFault) bool {
	return sim.Scenario{Keep: 4, Twins: []int{1}, Disks: []sim.Disk{{Fault: f}}}.Validate() != nil
}

func TestComposedBehaviour(t *testing.T) {
	s := &Story{Scenario: sim.Scenario{Replicas: 4, Clients: 2}}
	does := func(name string) string { return strings.Split(liar.Find(name).About, "; breaks")[0] }

	parts := s.behaviour("compose(after(2s,towards(5,silent)),sometimes(40,only(prepare,commit,delay(5ms))),when(view>=2,keep-seat))", nil)

	require.Equal(t, []string{
		"silent, after 2s, towards client 1: " + does("silent"),
		"delay(5ms), for 40% of its messages, only for PREPARE, COMMIT: " + does("delay"),
		"keep-seat, while view>=2: " + does("keep-seat"),
	}, parts)
}
