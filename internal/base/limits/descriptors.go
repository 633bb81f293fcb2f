package limits

import "sync/atomic"

// fixedDescriptors is for the standard streams, listeners, locks, and the files that are being written.
const fixedDescriptors = 32

// Shares divides the limit on open files. No share is less than 1. What they leave is for logs, snapshots and members.
type Shares struct {
	Clients    int // connections of clients
	Handshakes int // connections in each of the three stages of a replica's handshake
	Tables     int // open tables of the database
	Admin      int // connections to the admin port
	Upstream   int // a gateway's calls to replicas, in place of Handshakes and Tables
}

// setAside counts the descriptors of clients that SetAside has given away.
var setAside atomic.Int64

// Descriptors returns the shares of this process.
func Descriptors() Shares {
	s := divide(descriptorLimit())
	s.Clients = max(s.Clients-int(setAside.Load()), 1)
	return s
}

// SetAside takes n descriptors from Shares.Clients until release is called, for a second server in the process.
func SetAside(n int) (release func()) {
	setAside.Add(int64(n))
	return func() { setAside.Add(-int64(n)) }
}

func divide(limit int) Shares {
	reserved := reserve(limit, 2048)
	eighth := max((reserved-fixedDescriptors)/8, 1)
	return Shares{Clients: limit - reserved, Handshakes: min(eighth, 256), Tables: min(2*eighth, 1000), Admin: eighth, Upstream: 5 * eighth}
}
