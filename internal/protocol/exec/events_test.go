package exec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// journal has the events 11 to 200, and admits only alice. Each event names the block with its own number.
type journal struct {
	size     int    // of each event's data
	damaged  uint64 // the event that cannot be read
	rangeErr error
}

func (journal) AdmitWatcher(client message.PublicKey) error {
	if client != alice {
		return errBroken
	}
	return nil
}

func (j journal) EventRange() (removed, last uint64, err error) { return 10, 200, j.rangeErr }

func (j journal) Event(number uint64) (message.Event, error) {
	if number == j.damaged {
		return message.Event{}, errBroken
	}
	return message.Event{Block: message.Seq(number), Data: make([]byte, j.size)}, nil
}

func watch(source exec.EventSource, client message.PublicKey, m message.Watch, more bool) (*message.Events, error) {
	x := exec.New(exec.Config{App: exec.App{Events: source}})
	return x.AnswerWatch(client, &m, reads.Generation{}, func() bool { return more })
}

// A watcher gets the events that follow its own without a gap, as many as can be read and fit (spec W1).
func TestWatchIsAnswered(t *testing.T) {
	for name, c := range map[string]struct {
		journal       journal
		watch         message.Watch
		hurried, logs bool
		want          int
	}{
		"all":               {watch: message.Watch{After: 10}, want: 190},
		"no need to wait":   {watch: message.Watch{After: 199, Wait: true}, want: 1},
		"none yet":          {watch: message.Watch{After: 200}},
		"the next is gone":  {watch: message.Watch{After: 9}},
		"out of time":       {watch: message.Watch{After: 10}, hurried: true, want: 64},
		"a full message":    {journal: journal{size: message.EventMax}, watch: message.Watch{After: 10}, want: 1},
		"a later one fails": {journal: journal{damaged: 13}, watch: message.Watch{After: 10}, logs: true, want: 2},
	} {
		answer, err := watch(c.journal, alice, c.watch, !c.hurried)

		require.Equal(t, c.logs, err != nil, name)
		require.Zero(t, answer.Refusal, name)
		require.Len(t, answer.List, c.want, name)
		for i, event := range answer.List {
			require.EqualValues(t, int(c.watch.After)+1+i, event.Block, name)
		}
	}
}

func TestWatchWaitsForTheNextEvent(t *testing.T) {
	answer, err := watch(journal{}, alice, message.Watch{After: 200, Wait: true}, true)

	require.NoError(t, err)
	require.Nil(t, answer)
}

// A refusal has no events, and only a failure of the application is an error (spec W1).
func TestWatchIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		source exec.EventSource
		client message.PublicKey
		want   message.WatchRefusal
	}{
		"no events":         {nil, alice, message.WatchUnsupported},
		"another client":    {journal{}, bob, message.WatchDenied},
		"no range":          {journal{rangeErr: errBroken}, alice, message.WatchFailed},
		"the next fails":    {journal{damaged: 11}, alice, message.WatchFailed},
		"the next too long": {journal{size: message.EventMax + 1}, alice, message.WatchFailed},
	} {
		answer, err := watch(c.source, c.client, message.Watch{After: 10}, true)

		require.Equal(t, c.want == message.WatchFailed, err != nil, name)
		require.Equal(t, c.want, answer.Refusal, name)
		require.Empty(t, answer.List, name)
	}
}

// A replica certifies its position and whole ranges of its own generation, and only to a client that may watch (spec W9).
func TestEventsAreCertified(t *testing.T) {
	ask := func(source exec.EventSource, client message.PublicKey, topic message.Topic, r reads.Range) []byte {
		x := exec.New(exec.Config{App: exec.App{Events: source}, Generation: 2})
		m := &message.Read{Topic: topic, Queries: [][]byte{r.Encode()}, Challenges: make([][32]byte, 1)}
		answers, toSign := x.AnswerRead(client, m, func() bool { return true })
		require.Len(t, toSign, 1)
		return answers.List[0]
	}
	span := func(generation, after, last uint64) reads.Range {
		return reads.Range{Generation: generation, After: after, Last: last}
	}
	first, stranger := span(2, 10, 12), message.PublicKey{31: 9}

	position := reads.Position{Generation: 2, Removed: 10, Last: 200}
	require.Equal(t, reads.Encode(position.Encode(), nil), ask(journal{}, alice, message.TopicPosition, first))
	events := reads.EncodeEvents([]message.Event{{Block: 11}, {Block: 12}})
	require.Equal(t, reads.Encode(events, nil), ask(journal{}, alice, message.TopicEvents, first))
	require.Equal(t, reads.Unsupported(nil), ask(nil, alice, message.TopicPosition, first))

	for name, answer := range map[string][]byte{
		"a stranger's position": ask(journal{}, stranger, message.TopicPosition, first),
		"a stranger's range":    ask(journal{}, stranger, message.TopicEvents, first),
		"an unknown position":   ask(journal{rangeErr: errBroken}, alice, message.TopicPosition, first),
		"another generation":    ask(journal{}, alice, message.TopicEvents, span(1, 10, 12)),
		"a removed event":       ask(journal{}, alice, message.TopicEvents, span(2, 9, 12)),
		"a future event":        ask(journal{}, alice, message.TopicEvents, span(2, 199, 201)),
		"no event":              ask(journal{}, alice, message.TopicEvents, span(2, 12, 12)),
		"a damaged event":       ask(journal{damaged: 12}, alice, message.TopicEvents, first),
		"too many bytes":        ask(journal{size: message.EventMax}, alice, message.TopicEvents, first),
	} {
		require.EqualValues(t, message.AnswerFailed, answer[0], name)
	}
}

// A replica abstains from a certified read of an epoch that its state has not reached, whatever the topic (spec G16).
func TestNoSignatureForALaterEpoch(t *testing.T) {
	x := exec.New(exec.Config{App: exec.App{Events: journal{}}, Reached: func(e message.Epoch) bool { return e <= 1 }})
	for _, topic := range []message.Topic{message.TopicQuery, message.TopicPosition, message.TopicEvents} {
		for epoch, signatures := range []int{1, 1, 0} {
			m := &message.Read{Epoch: message.Epoch(epoch), Topic: topic, Queries: [][]byte{nil}, Challenges: make([][32]byte, 1)}

			answers, toSign := x.AnswerRead(alice, m, func() bool { return true })

			require.Len(t, toSign, signatures)
			require.Len(t, answers.List, signatures)
		}
	}
}

// An answer without a signature proves nothing to others, so the epoch of its read does not matter (spec G16).
func TestPlainReadOfALaterEpochIsAnswered(t *testing.T) {
	x := exec.New(exec.Config{App: exec.App{Events: journal{}}, Reached: func(message.Epoch) bool { return false }})
	m := &message.Read{Epoch: 1, Topic: message.TopicPosition, Queries: [][]byte{nil}}

	answers, toSign := x.AnswerRead(alice, m, func() bool { return true })

	require.Len(t, answers.List, 1)
	require.Empty(t, toSign)
}

// The answer does not say why the events are unreadable, so the driver must get the cause in order to log it.
func TestGuardGetsTheErrorOfUnreadableEvents(t *testing.T) {
	var cause error
	x := exec.New(exec.Config{
		App:         exec.App{Events: journal{rangeErr: errBroken}},
		GuardEvents: func(call func() error) { cause = call() },
	})
	m := &message.Read{Topic: message.TopicPosition, Queries: [][]byte{nil}, Challenges: make([][32]byte, 1)}

	x.AnswerRead(alice, m, func() bool { return true })

	require.ErrorIs(t, cause, errBroken)
}
