package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestAbortedNamesItsCause(t *testing.T) {
	require.EqualError(t, exec.Aborted{Seq: 7}, "block 7 was aborted")
	require.EqualError(t, exec.Aborted{Seq: 7, Cause: errBroken}, "block 7 was aborted: broken")
}

// picky rejects the operation "bad".
type picky struct{}

func (picky) AdmitClient(_ message.PublicKey, op []byte) error {
	if string(op) == "bad" {
		return errBroken
	}
	return nil
}

// A rejection names the request's first rejected operation, and the other requests keep their order (spec X2, Q3).
func TestAdmitRemovesRejectedRequests(t *testing.T) {
	good, bad, read := operation(alice, 1, "good"), bundle(alice, 2, "good bad bad"), query(alice, 3)
	admit := func(app exec.App) (kept []message.Request, rejections map[uint64][]byte) {
		m, rejections := &message.Requests{List: []message.Request{good, bad, read}}, map[uint64][]byte{}
		app.Admit(m, func(q *message.Request, reply message.Reply) {
			require.Equal(t, message.Reply{Code: message.ReplyRejected, Session: q.Session, Result: reply.Result}, reply)
			rejections[q.Number] = reply.Result
		})
		return m.List, rejections
	}

	kept, rejections := admit(exec.App{Value: picky{}, OrderQueries: true})
	require.Equal(t, []message.Request{good, read}, kept)
	require.Equal(t, map[uint64][]byte{2: message.AppendRejection(nil, 1, "broken")}, rejections)
	kept, rejections = admit(exec.App{})
	require.Equal(t, []message.Request{good, bad}, kept)
	require.Equal(t, map[uint64][]byte{3: message.AppendRejection(nil, 0, "the application does not answer ordered queries")}, rejections)
}

// Ordered queries need both the application's consent and their feature level (spec Q3).
func TestOrdersQueries(t *testing.T) {
	willing, unwilling := exec.App{OrderQueries: true}, exec.App{}

	require.True(t, willing.OrdersQueries(message.ReadLevel))
	require.False(t, willing.OrdersQueries(message.ReadLevel-1))
	require.False(t, unwilling.OrdersQueries(message.ReadLevel))
}

// deferring is the extension of a store that defers its writes, unless another application embeds it.
type deferring struct{ exec.Deferrer }

func (deferring) Defers(application any) bool {
	_, itself := application.(extension.Point)
	return itself
}

// Any other application than the store itself could keep effects of a block that the log does not prove yet (spec N6).
func TestOnlyTheStoreItselfDefersItsWrites(t *testing.T) {
	store := extension.New(deferring{})
	deferrer := func(application any) exec.Deferrer { return (&exec.App{Value: application}).Deferrer() }

	require.NotNil(t, deferrer(store))
	require.Nil(t, deferrer(struct{ extension.Point }{store}))
	require.Nil(t, deferrer(picky{}))
}
