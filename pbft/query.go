package pbft

import (
	"context"

	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Querier may be implemented by an Application to answer reads, which are then not ordered, signed or logged (spec Q1).
type Querier interface {
	// Query answers from the state after the last Execute, and must not change that state. Equal states must give equal
	// answers and errors. A client gets the first 200 bytes of an error's text, and a panic fails only that query.
	//
	// Query is never called concurrently with Execute. It must not keep q.Data. The answer is copied before the next
	// call of the application, so it may refer to the state. It cannot be sent if it is longer than 896 KiB.
	Query(q Query) ([]byte, error)
}

// UnorderedQuerier is a Querier whose answers may differ between replicas. Its queries are never ordered (spec Q3).
type UnorderedQuerier interface {
	Querier

	// UnorderedQueries only marks the type, and is never called.
	UnorderedQueries()
}

// Query is a question about an application's state.
type Query struct {
	Client message.PublicKey // who asks; ClientAdmitter does not see queries, so Query must check permissions itself
	Data   []byte
}

// ErrNoQuery is returned by Replica.Query if the application is no Querier.
var ErrNoQuery = apply.ErrNoQuery

// Query has the local application answer a query between two blocks, with this replica's key as the client. The answer
// reflects every Submit that has returned a result here, but may lack writes that other replicas have executed. It
// needs no quorum, works on observers, and belongs to the caller. The application itself gets ErrReentrant.
func (r *Replica) Query(ctx context.Context, query []byte) ([]byte, error) {
	if r.life.Inside() {
		return nil, ErrReentrant
	}
	return r.exec.QueryLocally(ctx, query)
}
