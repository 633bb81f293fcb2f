package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// serverStates has the ways in which a replica may hold a chain of eight blocks when a pull arrives.
var serverStates = map[string]func(r *lone, chain []block){
	"unsigned": func(r *lone, chain []block) {
		r.receiveBodies(chain...)
	},
	"prepared": func(r *lone, chain []block) {
		r.commitBlocks(chain...)
	},
	"decided": func(r *lone, chain []block) {
		r.decideBlocks(chain...)
	},
	"decided without a CC": func(r *lone, chain []block) {
		r.receiveBodies(chain...)
		r.receive(0, r.checkpointAfter(chain...))
	},
	"decided beyond its CC": func(r *lone, chain []block) {
		r.decideBlocks(chain[:4]...)
		r.receiveBodies(chain[4:]...)
		r.receive(0, r.checkpointAfter(chain...))
	},
}

// pullsAround returns each pull between points on and off a chain, with and without their digests.
func pullsAround(root message.Point, chain []block) (pulls []*message.Fetch) {
	const huge = 1<<64 - 1
	points := []message.Point{root, {}, {Seq: 4, Chain: message.Digest{1}}, {Seq: huge}, {Seq: huge, Chain: chain[7].Chain}}
	for _, b := range []block{chain[0], chain[3], chain[7]} {
		points = append(points, b.Point, message.Point{Seq: b.Seq})
	}
	for _, from := range points {
		for _, want := range points {
			pulls = append(pulls, &message.Fetch{From: from, Want: want}, &message.Fetch{From: from, Want: want, Bodies: true})
		}
	}
	return pulls
}

// answersTo gives the replica a pull, and returns the answers in its next output.
func (r *lone) answersTo(pull *message.Fetch) (list []core.Outgoing) {
	r.receive(1, pull)
	for _, o := range r.core.Output().Send {
		if o.Msg.Kind() == message.KindBlocks {
			list = append(list, o)
		}
	}
	return list
}

// requireAnswers checks that an answer is valid, has blocks, and begins where the pull does.
func (r *lone) requireAnswers(pull *message.Fetch, o core.Outgoing) {
	m, what := o.Msg.(*message.Blocks), fmt.Sprintf("%+v", *pull)
	_, err := r.w.door.Verify(message.ReplicaID(r.id), m)
	require.NoError(r.t, err, what)
	require.NotEmpty(r.t, m.Blocks, what)
	require.Equal(r.t, pull.From.Seq, m.From.Seq, what)
	switch {
	case pull.From.Chain == message.Digest{}:
		require.False(r.t, o.Copy, "answers to ranges must not replace each other: %s", what)
	case pull.Want.Chain != message.Digest{}:
		require.Equal(r.t, pull.From, m.From, what)
	}
}

// Spec N9, D2: whatever points a peer names in a pull, it gets a usable answer or none.
func TestAnyPullGetsAUsableAnswerOrNone(t *testing.T) {
	for name, prepare := range serverStates {
		t.Run(name, func(t *testing.T) {
			r := newLone(t, 4, 3)
			chain := r.blocksFromRoot("a", 8)
			prepare(r, chain)
			answered := 0

			for _, pull := range pullsAround(r.w.root, chain) {
				for _, o := range r.answersTo(pull) {
					r.requireAnswers(pull, o)
					answered++
				}
			}

			require.Positive(t, answered)
		})
	}
}
