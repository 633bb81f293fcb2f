package lock

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A lock has one holder at a time, and grant numbers increase. A takeover succeeds only if the holder has not renewed
// the lock since the term that the request names.
func TestLocks(t *testing.T) {
	l := NewLocks()
	ann, bob := message.PublicKey{1}, message.PublicKey{2}
	for _, row := range []struct {
		who        message.PublicKey
		op, result string
	}{
		{ann, "lock db 10000 0 0", "granted 1"},
		{ann, "lock db 10000 0 0", "taken 1 0 10000"},
		{bob, "lock db 5000 0 0", "taken 1 0 10000"},
		{bob, "lock cellar 5000 0 0", "granted 2"},
		{bob, "renew db 1", "lost"},
		{bob, "unlock db 1", "lost"},
		{ann, "renew db 1", "renewed"},
		{bob, "lock db 5000 1 0", "taken 1 1 10000"},
		{bob, "lock db 5000 1 1", "granted 3"},
		{ann, "renew db 1", "lost"},
		{ann, "unlock db 1", "lost"},
		{bob, "unlock db 3", "unlocked"},
		{bob, "renew db 3", "lost"},
		{ann, "lock db 1000 3 0", "granted 4"},

		{ann, "lock db 0 0 0", "refused"},
		{ann, "lock db -1 0 0", "refused"},
		{ann, "lock db 86400001 0 0", "refused"},
		{ann, "lock db 9223372036854775807 0 0", "refused"},
		{ann, "lock db 10 0", "refused"},
		{ann, "lock db 10 0 0 ", "refused"},
		{ann, "lock  db 10 0 0", "refused"},
		{ann, "lock db 010 0 0", "refused"},
		{ann, "lock d\xff 10 0 0", "refused"},
		{ann, fmt.Sprintf("lock %065d 10 0 0", 1), "refused"},
		{ann, "steal db 1", "refused"},
		{ann, "", "refused"},
	} {
		require.Equal(t, row.result, l.Apply(row.who, row.op), row.op)
	}
	require.Len(t, l.Held, 2)
	for i := range most {
		l.Apply(ann, fmt.Sprintf("lock %d 10 0 0", i))
	}
	require.Len(t, l.Held, most)
	require.Equal(t, "refused", l.Apply(ann, "lock one-more 10 0 0"))
}

func TestLocksUnderAttack(t *testing.T) {
	longtest.Slow(t)
	work := func(src adversary.Source) []byte {
		o := op{[]string{"lock", "lock", "renew", "unlock"}[src.Draw("verb", 4)], fmt.Sprint("l", src.Draw("lock", 3)), shortest, Term{}}
		o.Number, o.Renewed = src.Draw("number", 10), src.Draw("renewed", 2)
		return []byte(o.String())
	}
	adversary.Check(t, adversary.ForApp(NewLocks), adversary.Workload(work), adversary.Worlds(longtest.Pick(5, 30)))
}
