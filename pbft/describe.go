package pbft

import "github.com/twothirds-bft/twothirds/internal/base/describe"

// An Application may describe operations, results and its state in its own words, for errors about diverging replicas
// and for the reports of package adversary. It implements any of the interfaces below. Without a description, or with
// an empty one, bytes are shown as text or in hex. Long descriptions are cut.

// Describer is an Application that describes operations.
type Describer interface {
	// DescribeOp says what an operation asks for, such as "hold 30 of account 2". Clients and faulty primaries may have
	// sent any bytes. It is called concurrently with Execute, so it must depend only on op, which it must not keep.
	DescribeOp(op []byte) string
}

// ResultDescriber is an Application that describes results.
type ResultDescriber interface {
	// DescribeResult says what op resulted in, such as "refused: account 2 has 20". The rules of DescribeOp apply.
	DescribeResult(op, result []byte) string
}

// StateDescriber is an Application that describes its state. Without it, reports show the fields that differ.
type StateDescriber interface {
	// DescribeState shows the state after the last Execute, best with a line for each of its parts: where two states
	// differ, the lines that differ are shown. It is never called concurrently with Execute.
	DescribeState() string
}

// DescribeOp returns the application's description of an operation, or else the operation as text or in hex. It is cut
// to about 200 bytes, and then ends with the length of op and the first four bytes of its SHA-256.
func DescribeOp(a Application, op []byte) string { return describe.Op(a, op) }

// DescribeResult is like DescribeOp, for the result of an operation.
func DescribeResult(a Application, op, result []byte) string { return describe.Result(a, op, result) }

// DescribeState returns the application's description of its state, cut to 1 MiB, or "" if it has none.
func DescribeState(a Application) string { return describe.State(a) }
