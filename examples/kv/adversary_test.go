package kv_test

import (
	"strconv"
	"testing"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func newStore() *kv.Store {
	s, err := kv.New(kv.Config{BytesMax: 5 * kv.EntryBytes})
	if err != nil {
		panic(err)
	}
	return s
}

// command draws an operation with one or a few commands on a small set of keys.
func command(src adversary.Source) []byte {
	draw := func(label string, n int) int { return int(src.Draw(label, uint64(n))) }
	var op []byte
	for range 1 + draw("commands", 3) {
		verb, args := kv.Verb(1+draw("verb", int(kv.DecrBy))), [][]byte{{'a' + byte(draw("key", 8))}}
		switch verb {
		case kv.Set, kv.IncrBy, kv.DecrBy:
			args = append(args, strconv.AppendInt(nil, int64(draw("value", 1000)), 10))
		case kv.Del, kv.Exists:
			args = append(args, []byte{'a' + byte(draw("key", 8))})
		}
		next, err := kv.Append(op, verb, args...)
		if err != nil {
			panic(err)
		}
		op = next
	}
	return op
}

func TestUnderAttack(t *testing.T) {
	longtest.Slow(t)
	adversary.Check(t, adversary.ForApp(newStore), adversary.Workload(command), adversary.Worlds(60))
}
