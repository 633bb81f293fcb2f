package flow

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// A pointer, slice, map, function or interface in the conditions could let the controller reach a vote.
func TestConditionsShareNoMemory(t *testing.T) {
	var check func(name string, of reflect.Type)
	check = func(name string, of reflect.Type) {
		switch of.Kind() {
		case reflect.Struct:
			for field := range of.Fields() {
				check(field.Name, field.Type)
			}
		case reflect.Array:
			check(name, of.Elem())
		default:
			require.Contains(t, []reflect.Kind{reflect.Bool, reflect.Int, reflect.Int64, reflect.Uint64}, of.Kind(), name)
		}
	}

	check("Conditions", reflect.TypeFor[Conditions]())
}
