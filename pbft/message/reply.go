package message

import (
	"encoding/binary"
	"errors"
	"slices"
)

// ReplyCode is the outcome of a request.
type ReplyCode uint8

// The reply codes.
const (
	ReplyOK      ReplyCode = 0 // Result is the application's; for an opening Result is empty and Session is the new session
	ReplyExpired ReplyCode = 1 // the session is unknown or evicted; none of its requests is executed from now on
	ReplyRefused ReplyCode = 2 // an opening with an old nonce, or a number outside its window; not executed
	ReplyBusy    ReplyCode = 3 // this replica does not accept the request now, which says nothing about its outcome (spec T10)
	// ReplyForgotten says that the request was executed or withdrawn, and that its result is not available.
	ReplyForgotten ReplyCode = 4
	// ReplyFull says that an opening was refused because the session table has no idle session to evict (spec X11).
	ReplyFull ReplyCode = 5
	// ReplyRejected says that this replica's application rejects an operation of the request. Like ReplyBusy it says
	// nothing about the outcome. Result is that of AppendRejection (spec X2).
	ReplyRejected ReplyCode = 6
	// ReplyPostponed says that the last operations of the request, or all, were postponed by their block (spec X14).
	// Result is a Postponement (spec X15).
	ReplyPostponed ReplyCode = 7
)

// rejectionMax bounds the reason in a ReplyRejected, in bytes.
const rejectionMax = 200

// AppendRejection appends the result of a ReplyRejected: the index of the operation in its request, and the first 200
// bytes of the reason.
func AppendRejection(b []byte, index int, reason string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(index)), reason[:min(len(reason), rejectionMax)]...)
}

// ParseRejection parses the result of a ReplyRejected. The index is -1 if it is malformed.
func ParseRejection(result []byte) (index int, reason string) {
	if len(result) < 2 || len(result) > 2+rejectionMax {
		return -1, ""
	}
	return int(binary.BigEndian.Uint16(result)), string(result[2:])
}

// Reply tells a client the outcome of one request. The client accepts an outcome when f+1 replicas have sent replies
// that are equal in all fields but Replica (spec X2). Replies are not signed: the link authenticates them.
type Reply struct {
	Replica ReplicaID
	Request Digest
	Seq     Seq // of the block that holds the request
	Code    ReplyCode
	Session SessionID
	Number  uint64
	Result  []byte
}

// Replies contains the replies of one replica to one client, so that the replies to a whole block need one frame. A
// single Reply is sent as a list of one.
type Replies struct {
	View View // the view that the replica is in or is changing to, from which the client learns who the primary may be (spec X2)
	List []Reply
}

// replyFixed is the encoded length of a reply without its result.
const replyFixed = 4 + 32 + 8 + 1 + 8 + 4 + 8 + 4

// ErrReplies reports a malformed list of replies.
var ErrReplies = errors.New("message: malformed replies")

// Size returns the encoded length in bytes.
func (r *Reply) Size() int { return replyFixed + len(r.Result) }

func (r *Reply) appendFlat(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(r.Replica))
	b = append(b, r.Request[:]...)
	b = appendUint64(b, uint64(r.Seq))
	b = append(b, byte(r.Code))
	b = appendUint64(b, uint64(r.Session.Seq))
	b = binary.BigEndian.AppendUint32(b, r.Session.Pos)
	b = appendUint64(b, r.Number)
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Result)))
	return append(b, r.Result...)
}

// parseFlat parses one reply at the start of b and returns the rest. The result aliases b.
func (r *Reply) parseFlat(b []byte) ([]byte, error) {
	if len(b) < replyFixed {
		return nil, ErrReplies
	}
	r.Replica = ReplicaID(binary.BigEndian.Uint32(b))
	r.Request = Digest(b[4:36])
	r.Seq = Seq(binary.BigEndian.Uint64(b[36:]))
	r.Code = ReplyCode(b[44])
	r.Session.Seq = Seq(binary.BigEndian.Uint64(b[45:]))
	r.Session.Pos = binary.BigEndian.Uint32(b[53:])
	r.Number = binary.BigEndian.Uint64(b[57:])
	result, rest, ok := nextField(b[65:])
	if !ok {
		return nil, ErrReplies
	}
	if len(result) > 0 {
		r.Result = result
	}
	return rest, nil
}

// RepliesSize returns the number of bytes that AppendReplies appends.
func RepliesSize(list []Reply) int {
	size := 4
	for i := range list {
		size += list[i].Size()
	}
	return size
}

// AppendReplies appends the encoding of a list of replies: their number, then each of them.
func AppendReplies(b []byte, list []Reply) []byte {
	b = binary.BigEndian.AppendUint32(slices.Grow(b, RepliesSize(list)), uint32(len(list)))
	for i := range list {
		b = list[i].appendFlat(b)
	}
	return b
}

// newReplies returns a list of n replies. A list of one, which is the usual one, shares the allocation.
func newReplies(n int) *Replies {
	if n > 1 {
		return &Replies{List: make([]Reply, n)}
	}
	m := new(struct {
		Replies
		one [1]Reply
	})
	m.List = m.one[:]
	return &m.Replies
}

// ParseReplies parses a list of at least one reply, which must fill raw. The results alias raw.
func ParseReplies(raw []byte) (*Replies, error) {
	if len(raw) < 4 {
		return nil, ErrReplies
	}
	n := uint64(binary.BigEndian.Uint32(raw))
	b := raw[4:]
	if n == 0 || n > uint64(len(b))/replyFixed {
		return nil, ErrReplies
	}
	m := newReplies(int(n))
	for i := range m.List {
		var err error
		if b, err = m.List[i].parseFlat(b); err != nil {
			return nil, err
		}
	}
	if len(b) != 0 {
		return nil, ErrReplies
	}
	return m, nil
}
