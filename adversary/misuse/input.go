package misuse

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/twothirds-bft/twothirds/pbft"
)

// input are applications that do not validate operations, and those whose bug is the same on all replicas.
var input = []Fault{
	{Name: "panics on an operation that is too short", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			if op[0] == 'g' && op[4] == 'z' { // fault
				return nil
			}
			return []byte(t.do(op))
		}}
	}},
	{Name: "assumes that an operation has a separator", New: func() pbft.Application {
		t := table{}
		return &machine{table: t, do: func(op []byte) []byte {
			if bytes.HasPrefix(op, []byte("put ")) {
				key := op[4:][:bytes.IndexByte(op[4:], ' ')] // fault
				return []byte(t.do(op) + string(key))
			}
			return []byte(t.do(op))
		}}
	}},
	{Name: "changes its state in Admit", New: func() pbft.Application { return &admitting{machine: Correct().(*saved).machine} }},
	{Name: "returns fewer results than there are operations", New: func() pbft.Application { return &silent{} }},
	{Name: "partly applies a rejected operation", Miss: "all replicas agree; write an invariant",
		New: func() pbft.Application {
			t := table{}
			return &machine{table: t, do: func(op []byte) []byte {
				t.do(op)
				if len(op) > 8 {
					return []byte("refused")
				}
				return []byte("ok")
			}}
		}},
	{Name: "returns a library's error text", Miss: "all replicas share one process; `encoding/json/v2` varies even within one build",
		New: func() pbft.Application {
			t := table{}
			return &machine{table: t, do: func(op []byte) []byte {
				_, err := strconv.Atoi(string(part(op, 2)))
				return fmt.Append(nil, t.do(op), err)
			}}
		}},
	{Name: "depends on integer size or floating-point rounding", Miss: "all replicas share one processor",
		New: func() pbft.Application {
			t := table{}
			return &machine{table: t, do: func(op []byte) []byte {
				t.do(op)
				return fmt.Append(nil, int(int64(len(op))<<31), math.Sqrt(float64(len(op)))*0.1+0.3)
			}}
		}},
}

type admitting struct {
	machine
	asked int
}

func (a *admitting) Admit(op []byte) error {
	a.asked++ // fault
	return nil
}

func (a *admitting) Execute(b *pbft.Block) [][]byte {
	out := a.machine.Execute(b)
	for i := range out {
		out[i] = fmt.Append(out[i], a.asked)
	}
	return out
}

type silent struct{ machine }

func (*silent) Execute(b *pbft.Block) (out [][]byte) {
	for i := range b.Ops {
		if bytes.HasPrefix(b.Ops[i].Data, []byte("get")) { // fault
			out = append(out, b.Ops[i].Data)
		}
	}
	return out
}
