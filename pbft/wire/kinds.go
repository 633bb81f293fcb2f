package wire

import (
	"sync"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

// formats has the conversions of each kind.
var formats = [message.KindCount]struct {
	shape *shape
	read  func(*shape, []byte) (message.Message, error)
	write func(*encoder, message.Message) schema
}{
	message.KindPrePrepare:     {block, reader(toPrePrepare), writer((*encoder).prePrepare)},
	message.KindBody:           {block, reader(toBody), writer((*encoder).body)},
	message.KindPrepare:        {vote, reader(toPrepare), writer((*encoder).prepare)},
	message.KindCommit:         {vote, reader(toCommit), writer((*encoder).commit)},
	message.KindSuspect:        {suspect, valueReader(toSuspect), valueWriter((*encoder).suspect)},
	message.KindLeave:          {leave, reader(toLeave), writer((*encoder).leave)},
	message.KindViewChange:     {vote, valueReader(toViewChange), valueWriter((*encoder).viewChange)},
	message.KindNewView:        {newView, reader(toNewView), writer((*encoder).newView)},
	message.KindCheckpoint:     {checkpoint, reader(toCheckpoint), writer((*encoder).checkpoint)},
	message.KindPrepareCert:    {prepareCert, reader(toPrepareCert), writer((*encoder).prepareCert)},
	message.KindCommitCert:     {commitCert, reader(toCommitCert), writer((*encoder).commitCert)},
	message.KindCheckpointCert: {checkpointCert, reader(toCheckpointCert), writer((*encoder).checkpointCert)},
	message.KindStatus:         {plain, reader(toStatus), writer((*encoder).status)},
	message.KindFetch:          {fetch, reader(toFetch), writer((*encoder).fetch)},
	message.KindBlocks:         {blocks, checkedReader(toBlocks), writer((*encoder).blocks)},
	message.KindFetchView:      {plain, reader(toFetchView), writer((*encoder).fetchView)},
	message.KindRequests:       {plain, readRequests, writer((*encoder).requests)},
	message.KindReply:          {plain, readReplies, writer((*encoder).reply)},
	message.KindHello:          {hello, reader(toHello), writer((*encoder).hello)},
	message.KindSnapshot:       {vote, reader(toSnapshot), writer((*encoder).snapshot)},
	message.KindHolds:          {holds, reader(toHolds), writer((*encoder).holds)},
	message.KindFetchState:     {plain, reader(toFetchState), writer((*encoder).fetchState)},
	message.KindState:          {plain, reader(toState), writer((*encoder).state)},
	message.KindCertify:        {plain, checkedReader(toCertify), writer((*encoder).certify)},
	message.KindResult:         {plain, reader(toResult), writer((*encoder).result)},
	message.KindFetchEpoch:     {plain, reader(toFetchEpoch), writer((*encoder).fetchEpoch)},
	message.KindEpoch:          {plain, checkedReader(toEpochStatus), writer((*encoder).epochStatus)},
	message.KindRead:           {plain, checkedReader(toRead), writer((*encoder).read)},
	message.KindAnswers:        {plain, checkedReader(toAnswers), writer((*encoder).answers)},
	message.KindPrefer:         {plain, reader(toPrefer), writer((*encoder).prefer)},
	message.KindFetchHealth:    {plain, reader(toFetchHealth), writer((*encoder).fetchHealth)},
	message.KindHealth:         {health, reader(toHealth), writer((*encoder).health)},
	message.KindFetchBackup:    {plain, reader(toFetchBackup), writer((*encoder).fetchBackup)},
	message.KindBackup:         {plain, reader(toBackup), writer((*encoder).backup)},

	message.KindFetchConfirmation: {plain, checkedReader(toFetchConfirmation), writer((*encoder).fetchConfirmation)},
	message.KindConfirmation:      {plain, checkedReader(toConfirmation), writer((*encoder).confirmation)},
	message.KindWatch:             {plain, reader(toWatch), writer((*encoder).watch)},
	message.KindEvents:            {plain, checkedReader(toEvents), writer((*encoder).events)},
	message.KindPiece:             {plain, reader(toPiece), writer((*encoder).piece)},
	message.KindFetchPoint:        {plain, reader(toFetchPoint), writer((*encoder).fetchPoint)},
	message.KindReadPoint:         {plain, reader(toReadPoint), writer((*encoder).readPoint)},
}

// generated is a pointer to a generated struct.
type generated[S any] interface {
	*S
	schema
}

// reader returns a function that decodes a frame, given the conversion from a schema message.
func reader[S any, P generated[S], M message.Message](convert func(P) M) func(*shape, []byte) (message.Message, error) {
	return checkedReader(func(p P) (M, error) { return convert(p), nil })
}

// valueReader is like reader, for conversions that return a value because lists use them too.
func valueReader[S, V any, P generated[S], M interface {
	*V
	message.Message
}](convert func(P) V) func(*shape, []byte) (message.Message, error) {
	return checkedReader(func(p P) (M, error) { return new(convert(p)), nil })
}

// checkedReader is like reader, for conversions that can fail.
func checkedReader[S any, P generated[S], M message.Message](convert func(P) (M, error)) func(*shape, []byte) (message.Message, error) {
	return func(f *shape, b []byte) (message.Message, error) {
		p := P(new(S))
		if err := unmarshal(b, f, p); err != nil {
			return nil, err
		}
		return convert(p)
	}
}

// writer returns a function that converts a message, given its typed conversion.
func writer[M message.Message, P schema](convert func(*encoder, M) P) func(*encoder, message.Message) schema {
	return func(e *encoder, m message.Message) schema { return convert(e, m.(M)) }
}

// valueWriter is like writer, for conversions that return a value because lists use them too.
func valueWriter[S any, P generated[S], M message.Message](convert func(*encoder, M) S) func(*encoder, message.Message) schema {
	return func(e *encoder, m message.Message) schema { return P(new(convert(e, m.(M)))) }
}

// encoder converts messages to schema messages. It keeps the first error.
type encoder struct {
	err  error
	tail int // length of the message's tail (see appendSchema); -1 if it has none

	// The schema messages of the most frequent kinds, which need no allocation this way.
	requestsHead wirepb.Requests
	repliesHead  wirepb.Replies
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// encode converts m to its schema message without the tail, and returns the tail's length. The schema message is valid
// until e is used again.
func (e *encoder) encode(m message.Message) (schema, int, error) {
	if m == nil || m.Kind() >= message.KindCount || formats[m.Kind()].write == nil {
		return nil, -1, malformed("unknown kind")
	}
	e.err, e.tail = nil, -1
	s := formats[m.Kind()].write(e, m)
	return s, e.tail, e.err
}

// appendTail appends the tail of m's encoding (see appendSchema).
func appendTail(dst []byte, m message.Message) []byte {
	switch m := m.(type) {
	case *message.Body:
		return append(dst, m.Raw...)
	case *message.Piece:
		return append(dst, m.Data...)
	case *message.State:
		return append(dst, m.Data...)
	case *message.Blocks:
		for i := range m.Blocks {
			dst = append(dst, m.Blocks[i].Raw...)
		}
	case *message.Requests:
		return message.AppendBatch(dst, m.List)
	case *message.Replies, *message.Reply:
		return message.AppendReplies(dst, repliesOf(m))
	case *message.Read:
		return message.AppendBundle(dst, m.Queries)
	case *message.Events:
		return appendEvents(dst, m.List)
	case *message.Answers:
		return message.AppendBundle(dst, m.List)
	}
	return dst
}

func (e *encoder) fail(reason string) {
	if e.err == nil {
		e.err = malformed(reason)
	}
}

func (e *encoder) sig(b []byte) (s wirepb.Signature) {
	if len(b) != len(s) {
		e.fail("length of signature")
	}
	copy(s[:], b)
	return s
}

func (e *encoder) checkCount(n, most int) {
	if n > most {
		e.fail("too many elements")
	}
}
