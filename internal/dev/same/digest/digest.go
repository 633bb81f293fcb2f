// Package digest sums up all that the cores of a process do. Only the overlay of command same calls Add, from one goroutine.
package digest

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"reflect"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

var (
	table   = crc64.MakeTable(crc64.ECMA)
	sum     uint64
	outputs int
	buffer  []byte
)

// Add adds an output, and what the driver can read of the core at that moment.
func Add(c *core.Core, out *core.Output) {
	unsettled, lagging := c.Strain()
	buffer = appendValue(buffer[:0], reflect.ValueOf([]any{
		out, c.Progress(), c.Marks(), c.ReadPoint(), c.Supply(), c.Left(), c.Avoided(), c.PeerReports(),
		unsettled, lagging, c.CaughtUp(), c.Retired(), c.ReachedEpoch(),
	}))
	sum = crc64.Update(sum, table, buffer)
	outputs++
}

// Take describes the outputs since its last call. It panics if there are none, because any two trees would then seem equal.
func Take() string {
	if outputs == 0 {
		panic("digest: no core has reported an output; use 'make same'")
	}
	text := fmt.Sprintf("%d outputs with the digest %016x", outputs, sum)
	sum, outputs = 0, 0
	return text
}

// appendValue encodes a value. It leaves out unexported fields, which are caches or belong to the implementation.
func appendValue(b []byte, v reflect.Value) []byte {
	switch kind := v.Kind(); {
	case v.CanUint():
		return binary.AppendUvarint(b, v.Uint())
	case v.CanInt():
		return binary.AppendVarint(b, v.Int())
	case kind == reflect.Bool && v.Bool():
		return append(b, 1)
	case kind == reflect.String:
		return append(binary.AppendUvarint(b, uint64(v.Len())), v.String()...)
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return append(binary.AppendUvarint(b, uint64(v.Len())), v.Bytes()...)
	case kind == reflect.Slice || kind == reflect.Array:
		b = binary.AppendUvarint(b, uint64(v.Len()))
		for i := range v.Len() {
			b = appendValue(b, v.Index(i))
		}
		return b
	case (kind == reflect.Pointer || kind == reflect.Interface) && !v.IsNil():
		return appendValue(append(b, 1), v.Elem())
	case kind == reflect.Struct:
		for _, i := range fieldsOf(v.Type()) {
			b = appendValue(b, v.Field(i))
		}
		return b
	}
	return append(b, 0)
}

var fields = map[reflect.Type][]int{}

func fieldsOf(t reflect.Type) []int {
	list, ok := fields[t]
	if ok {
		return list
	}
	for i := range t.NumField() {
		if t.Field(i).IsExported() || t == reflect.TypeFor[clock.Instant]() {
			list = append(list, i)
		}
	}
	fields[t] = list
	return list
}
