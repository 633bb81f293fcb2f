package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// certifiedRead returns a request of queries that holds a certified READ.
func (r *replica) certifiedRead(client message.PublicKey) message.Request {
	m := &message.Read{Cluster: r.cfg.Cluster, Queries: [][]byte{nil}, Challenges: make([][32]byte, 1)}
	frame, err := wire.Append([]byte("twothirds\x01\x4e"), m)
	require.NoError(r.t, err)
	q := query(client, 1)
	q.Op = message.AppendBundle(nil, [][]byte{frame})
	return q
}

// A certified READ needs signatures, so it is served even if its client wants no optional replies. The same bytes get no
// such treatment as an operation, or if the application or the driver does not support ordered reads (spec Q7, H2).
func TestWhichOrderedReadsAreServed(t *testing.T) {
	for name, c := range map[string]struct {
		asOperation, unordered, noDriver bool
		want                             int
	}{
		"a certified read":     {want: 1},
		"an operation":         {asOperation: true},
		"without OrderQueries": {unordered: true},
		"without ServeOrdered": {noDriver: true},
	} {
		served := 0
		r := opened(t, func(cfg *exec.Config) {
			cfg.App.OrderQueries = !c.unordered
			if !c.noDriver {
				cfg.ServeOrdered = func(message.PublicKey, *message.Read, message.Seq, func() bool) { served++ }
			}
		})
		r.quiet = true
		q := r.certifiedRead(alice)
		if c.asOperation {
			q.Type = message.RequestBundle
		}

		r.execute(q, operation(bob, 1, "b"))

		require.Equal(t, c.want, served, name)
		require.Len(t, r.replies, c.want, name)
	}
}
