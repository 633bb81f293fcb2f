package extension

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// CallDataMax is how many bytes of a call are shown. It leaves room for text after a key and a signature in hexadecimal.
const CallDataMax = 400

// Call is a call of a function of state.Config.
type Call struct {
	Function string // the name of the field
	Client   message.PublicKey
	User     string // or "", if the operation or query is not signed
	Data     []byte // the payload, the name of the deadline or index, or the version of the migration
	Omitted  int    // the bytes that follow Data
	Number   uint64 // among all calls of the store; only Store.Running sets it
}

// Subject says what the Data is, or returns "" if the function has none.
func (c Call) Subject() string {
	switch c.Function {
	case "Apply", "Expect", "AdmitClient":
		return "operation"
	case "Query":
		return "query"
	case "Expire":
		return "deadline"
	case "Indexes":
		return "index"
	case "Migrate":
		return "version"
	}
	return ""
}

// Quote returns the beginning of the Data in quotation marks.
func (c Call) Quote() string {
	if size := len(c.Data) + c.Omitted; size > CallDataMax {
		return fmt.Sprintf("%q... of %d bytes", c.Data[:CallDataMax], size)
	}
	return fmt.Sprintf("%q", c.Data)
}

// String describes the call for an operator.
func (c Call) String() string {
	text := c.Function
	if c.Subject() != "" {
		text += fmt.Sprintf(" for the %s %s", c.Subject(), c.Quote())
	}
	if c.User != "" {
		text += " of user " + c.User
	}
	if c.Client != (message.PublicKey{}) {
		text += fmt.Sprintf(" from client %x", c.Client[:])
	}
	return text
}

// Panic is a panic that fails only its call.
type Panic struct {
	Call Call // its Data is only lent

	Value   any
	Block   message.Seq // 0 for a hook, which decides no result
	Version uint32
}

// SetAsideError is the failure of a deadline that stays in the state (spec X23).
type SetAsideError struct{ Reason error }

// Error implements error.
func (e SetAsideError) Error() string { return "the deadline is set aside: " + e.Reason.Error() }

// Unwrap returns the reason.
func (e SetAsideError) Unwrap() error { return e.Reason }
