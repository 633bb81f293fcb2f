// Package memsize estimates the memory of parsed requests and blocks in bytes, for the limits of spec D1. A short
// request takes more than twice its encoded length. The estimates are the same on all platforms, so that simulations
// replay, and they leave out the allocator's rounding.
package memsize

import "github.com/twothirds-bft/twothirds/pbft/message"

// requestBytes is the size of a message.Request on a 64-bit platform.
const requestBytes = 160

// Requests returns the memory of a list of requests.
func Requests(list []message.Request) int {
	sum := len(list) * requestBytes
	for i := range list {
		sum += len(list[i].Op) + len(list[i].Sig)
	}
	return sum
}

// Payload returns the memory of a payload, which may be nil.
func Payload(p *message.Payload) int {
	if p == nil {
		return 0
	}
	return len(p.Raw) + len(p.Requests)*requestBytes
}

// Message returns the memory of the requests and valid payloads in a verified message.
func Message(m message.Message) (sum int) {
	switch m := m.(type) {
	case *message.Requests:
		return Requests(m.List)
	case *message.Body:
		return Payload(m.Payload)
	case *message.Blocks:
		for i := range m.Blocks {
			sum += Payload(m.Blocks[i].Payload)
		}
	}
	return sum
}
