// Package memory implements transport endpoints within one process, for tests and for clusters that are embedded in a
// program.
//
//	n := memory.NewNetwork()
//	a, err := n.Join(keyA, transport.Config{Members: members, Handler: handlerA})
//	b, err := n.Join(keyB, transport.Config{Members: members, Handler: handlerB})
//	n.Cut(keyA, keyB)  // the link goes down
//	n.Heal(keyA, keyB) // and up again
//
// A link is up as soon as Join or Heal has returned, if its other end has joined. Queues, classes, superseding, limits
// and roles are those of package transport. Frames are copied at delivery, since the receiver owns its data.
//
// The package works in a testing/synctest bubble, where synctest.Wait returns when every sent frame has been handled or
// is waiting for a Handler. Its goroutines wait only on channels. It has one timer: a client that was refused or
// evicted at the client limit, or an endpoint that has dialled a wrong address, dials again after a second. Addresses
// are ignored unless Network.SetAddress is used. The package is not a deterministic simulation, because each link has
// two goroutines and the scheduler decides how frames of different links interleave.
//
// It differs from package tcp in two ways. First, keys are not authenticated: the caller of Join states its key.
// Second, a client that has lost its links to a newer endpoint with the same key does not redial until that endpoint is
// closed.
package memory
