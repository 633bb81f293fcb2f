package reads

import "github.com/twothirds-bft/twothirds/pbft/message"

const (
	// AnswerMax is the length in bytes of the longest answer. With the answers before it, it fits into the default
	// queue to a client.
	AnswerMax = 896 << 10
	// frameBytes is the length of the answers to one Read after which its other queries are left for the next.
	frameBytes = 64 << 10
	// orderedBytes is the same for an ordered request, whose results are sent in parts (spec X2).
	orderedBytes = 192 << 10
	// reasonMax is how many bytes of an application's error are sent.
	reasonMax = 200
)

// Encode returns the answer that a client gets for the outcome of the application's Query. It copies data.
func Encode(data []byte, err error) []byte {
	switch {
	case err != nil:
		return message.AppendAnswer(nil, message.AnswerFailed, Reason(err))
	case len(data) > AnswerMax:
		return message.AppendAnswer(nil, message.AnswerTooLong, nil)
	}
	return message.AppendAnswer(nil, message.AnswerOK, data)
}

// Reason returns the part of an application's error that a client gets.
func Reason(err error) []byte {
	text := err.Error()
	return []byte(text[:min(len(text), reasonMax)])
}

// Unsupported returns the answer of a replica whose application does not answer a query.
func Unsupported([]byte) []byte { return message.AppendAnswer(nil, message.AnswerUnsupported, nil) }

// NeedsOperation reports whether an encoded answer says that only an equivalent operation can get the data (spec Q3).
func NeedsOperation(answer []byte) bool {
	return len(answer) > 0 && (answer[0] == byte(message.AnswerUnsupported) || answer[0] == byte(message.AnswerTooLong))
}

// Evaluate returns the encoded answers to the first queries of a Read: at least one, and further ones while they are
// short and more returns true. If answer returns nil, because its query was interrupted, the list ends before that query.
func Evaluate(queries [][]byte, answer func(query []byte) []byte, more func() bool) [][]byte {
	return evaluate(queries, frameBytes, answer, more)
}

// EvaluateOrdered returns the result of an ordered request of queries, as the reply has it. If the first answers are
// long, or once more returns false, the others are empty, and the client asks for them again. Correct replicas thus give each
// query one of two answers, so a weak quorum of them agrees on one (spec Q3).
func EvaluateOrdered(queries [][]byte, answer func(query []byte) []byte, more func() bool) []byte {
	if !more() {
		return Unanswered(len(queries))
	}
	list := evaluate(queries, orderedBytes, answer, more)
	return message.AppendParts(nil, list[:len(queries)])
}

// Unanswered returns the result of a request that gives each of some number of queries the empty answer.
func Unanswered(queries int) []byte { return message.AppendParts(nil, make([][]byte, queries)) }

// evaluate returns a list whose capacity is the number of queries.
func evaluate(queries [][]byte, budget int, answer func([]byte) []byte, more func() bool) [][]byte {
	list := make([][]byte, 0, len(queries))
	for i := 0; i < len(queries) && (i == 0 || budget > 0 && more()); i++ {
		encoded := answer(queries[i])
		if encoded == nil {
			break
		}
		list = append(list, encoded)
		budget -= 4 + len(encoded)
	}
	return list
}
