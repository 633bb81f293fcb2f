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

// Ordered queries hold up the next block, so those of a client that has no time left get empty answers (spec Q4).
func TestOrderedQueriesGetOnlyTheirClientsTime(t *testing.T) {
	r := opened(t, func(cfg *exec.Config) {
		cfg.App.OrderQueries = true
		cfg.TimeQueries = func(_ int, client message.PublicKey, evaluate func(more func() bool)) {
			evaluate(func() bool { return client != alice })
		}
	})
	r.app.state = []byte("a")

	r.execute(query(alice, 1), query(bob, 1))

	answer := message.AppendAnswer(nil, message.AnswerOK, []byte("a"))
	require.Len(t, r.replies, 2)
	require.Equal(t, message.AppendParts(nil, [][]byte{nil}), r.replies[0].Result)
	require.Equal(t, message.AppendParts(nil, [][]byte{answer}), r.replies[1].Result)
}
