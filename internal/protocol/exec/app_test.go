package exec_test

import (
	"io/fs"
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

	kept, rejections := admit(*resolved(picky{}))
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

func resolved(application any) *exec.App {
	app := &exec.App{OrderQueries: true}
	app.Resolve(application)
	return app
}

// fakeStore stands for a state.Store.
type fakeStore struct {
	extension.Point
	extension.Store

	inMemory bool
	admit    func(message.PublicKey, []byte) error
}

func newFakeStore() *fakeStore {
	s := new(fakeStore)
	s.Point = extension.New(s)
	return s
}

func (s *fakeStore) Application() any                                 { return s }
func (s *fakeStore) Inherit(extension.Store)                          {}
func (s *fakeStore) CanDefer() bool                                   { return !s.inMemory }
func (s *fakeStore) Admission() func(message.PublicKey, []byte) error { return s.admit }

type standIn struct{ *fakeStore }

func (standIn) StandsIn(extension.Point) {}

// Any other application than the store itself could keep effects of a block that the log does not prove yet (spec N6).
func TestOnlyTheStoreItselfDefersItsWrites(t *testing.T) {
	store, volatile := newFakeStore(), newFakeStore()
	volatile.inMemory = true

	require.True(t, resolved(store).DefersWrites())
	require.True(t, resolved(standIn{store}).DefersWrites())
	require.False(t, resolved(volatile).DefersWrites())
	require.False(t, resolved(struct{ *fakeStore }{store}).DefersWrites())
	require.False(t, resolved(picky{}).DefersWrites())
}

func (*fakeStore) Viewer() func() (exec.View, error) {
	return func() (exec.View, error) { return nil, errBroken }
}

// Views would bypass the Query of any other application (spec Q8).
func TestOnlyTheStoreItselfHasViews(t *testing.T) {
	store := newFakeStore()

	require.NotNil(t, resolved(store).View)
	require.Nil(t, resolved(standIn{store}).View)
	require.Nil(t, resolved(struct{ *fakeStore }{store}).View)
}

// A replica follows its store with each block.
func TestFollowingTheSameStoreAllocatesNothing(t *testing.T) {
	app := resolved(struct{ *fakeStore }{newFakeStore()})

	require.Zero(t, testing.AllocsPerRun(10, func() { app.FollowStore() }))
}

// An application that replaces its store during a block hides neither the old nor the new one.
func TestBothStoresOfAReplacementAreReached(t *testing.T) {
	old, next := newFakeStore(), newFakeStore()
	embedder := &struct{ *fakeStore }{old}
	app := resolved(embedder)

	embedder.fakeStore = next

	require.True(t, app.Reaches(old))
	require.True(t, app.Reaches(next))
	require.False(t, app.Reaches(newFakeStore()))
}

// A type that embeds the store adds its AdmitClient to that of the rules, and does not replace it.
func TestBothAdmittersAreAsked(t *testing.T) {
	store, stranger := newFakeStore(), message.PublicKey{1}
	require.False(t, resolved(store).AdmitsClients())
	store.admit = func(client message.PublicKey, _ []byte) error {
		if client == stranger {
			return fs.ErrPermission
		}
		return nil
	}

	app := resolved(struct {
		*fakeStore
		picky
	}{fakeStore: store})

	require.NoError(t, app.AdmitClient(message.PublicKey{}, []byte("good")))
	require.ErrorIs(t, app.AdmitClient(message.PublicKey{}, []byte("bad")), errBroken)
	require.ErrorIs(t, app.AdmitClient(stranger, []byte("bad")), fs.ErrPermission)
}
