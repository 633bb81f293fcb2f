package sim

import (
	"bytes"
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file generates bundles, which are requests with several operations (spec X1, X2).

// resultsMost is the approximate maximum size of the results of a bundle. Results above 64 KB are sent in parts.
const resultsMost = 72 << 10

// operations draws the operations of a client's next request. Without bundles there is one operation, and neither a
// count nor a style is drawn.
func (c *simClient) operations() [][]byte {
	if c.w.sc.Bundle <= 1 || c.rejection != nil { // the client has stopped bundling, and must not exceed Ahead requests
		return [][]byte{c.operation(plain, 0, 1)}
	}
	n := 1 + int(c.src.Draw("bundle", uint64(c.w.sc.Bundle)))
	style := styles[c.src.Draw("style", uint64(len(styles)))]
	room := c.w.validator.Limits().OpBytes - message.BundleSize(nil)
	var list [][]byte
	for len(list) < n && room >= 4 {
		op := c.operation(style, len(list), n)
		if style == filling && c.w.workload == nil && len(list) == n-1 && n > 1 {
			op = append(op, make([]byte, max(room-4-len(op), 0))...)
		}
		if style == bulky && c.w.workload == nil && len(list) == 0 {
			op = append(op, make([]byte, max(min(room/2, bulkyBytes)-len(op), 0))...)
		}
		room -= 4 + len(op)
		if room < 0 && len(list) > 0 { // one that fits into no bundle is sent alone
			break
		}
		list = append(list, op)
	}
	return list
}

// style selects the kind of operations of a request.
type style uint8

const (
	plain     style = iota
	hollow          // some operations are empty
	filling         // the request has the maximum size
	verbose         // the results are sent in parts
	unwelcome       // the application rejects the last operation
	bulky           // the first operation is long, so that the client may divide the bundle
)

// bulkyBytes is enough to fill the window of a new client (spec X2).
const bulkyBytes = 8 << 10

var styles = [16]style{plain, plain, plain, plain, plain, plain, unwelcome, hollow, hollow, hollow, hollow, filling, filling, filling, bulky, verbose}

// operation draws one of n operations of a request.
func (c *simClient) operation(s style, index, n int) []byte {
	if c.w.workload != nil {
		if op := c.w.workload(clientSource{c.src, c.w}); op != nil {
			return op
		}
	}
	if c.w.sc.Costly && c.src.Draw("costly", uint64(n)+3) >= uint64(n) { // a few in a bundle of any length
		return drawCostly(c.src)
	}
	op := binary.BigEndian.AppendUint64([]byte{byte(c.id)}, c.groups)
	switch {
	case c.w.sc.Bundle <= 1:
		return append(op, make([]byte, max(c.w.sc.OpSize-len(op), 0))...)
	case s == unwelcome && index == n-1 && c.groups > 8: // late, because a client makes no bundles after a rejection
		return bytes.Clone(unwelcomeOp)
	case s == hollow && c.src.Draw("hollow", 2) == 1:
		return []byte{}
	}
	op = binary.BigEndian.AppendUint16(op, uint16(index))
	if s == verbose {
		op = binary.BigEndian.AppendUint32(op, uint32(c.src.Draw("result", uint64(2*resultsMost/n))))
	}
	return op
}

// resultSize returns the size of the result that an operation requests from the default application.
func resultSize(op []byte) int {
	const at = 1 + 8 + 2
	if len(op) != at+4 {
		return 0
	}
	return int(min(binary.BigEndian.Uint32(op[at:]), 2*resultsMost))
}
