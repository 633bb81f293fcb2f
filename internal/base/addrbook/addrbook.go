// Package addrbook decides at which address a process dials a member (spec G11). The first of these that exists counts:
//
//  1. the process's own override,
//  2. the newest address that a change of members has recorded,
//  3. the address with which the process was configured, as in genesis.toml.
//
// A Book has the outcome of the last two. Overrides are applied only to dial, so they never enter a Book or a change.
package addrbook

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Book has the addresses of members, without overrides.
type Book = map[transport.Peer]string

// Of returns the book that an endpoint with these links has.
func Of(links []transport.Link) Book {
	book := make(Book)
	for _, l := range links {
		if l.Role == transport.Member {
			book[l.Peer] = l.Dialled
		}
	}
	return book
}

// Next returns a new book with exactly the given members. One without a recorded address keeps its known one.
func Next(known Book, members *message.Members) Book {
	book := make(Book)
	for _, m := range members.List() {
		book[m.Key] = cmp.Or(m.Address, known[m.Key])
	}
	return book
}
