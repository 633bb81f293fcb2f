package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Each condition of readiness has its own reason, and one member cannot make the others look unready (spec G14).
func TestReadiness(t *testing.T) {
	history := certtest.New("test", 1, 1, 1, 1).Epochs
	for _, row := range []struct {
		says *message.EpochStatus
		want string
	}{
		{&message.EpochStatus{Executed: 68, Again: 1}, ""},
		{&message.EpochStatus{Executed: 1<<64 - 1, Again: 1}, ""},
		{&message.EpochStatus{Executed: 67, Again: 1}, "is 33 blocks behind"},
		{&message.EpochStatus{Executed: 100}, "has recovery generation 0, but the others have 1"},
		{&message.EpochStatus{Executed: 100, Again: 9}, "has recovery generation 9"},
		{&message.EpochStatus{Executed: 100, Again: 1, Epoch: 7}, "is in epoch 7, not 0"},
		{&message.EpochStatus{Executed: 100, Again: 1, Learner: true}, "is a learner"},
		{&message.EpochStatus{Executed: 100, Again: 1, Fixed: true}, "without SetMembers"},
		{&message.EpochStatus{Executed: 100, Again: 1, Newcomer: true}, "has not heard from a quorum"},
		{nil, "does not answer"},
	} {
		s := newSurvey()
		s.history = history
		s.window = 32
		for i := range 3 {
			s.add(history.Members().At(i).Key, message.EpochStatus{Executed: 100, Again: 1})
		}
		if row.says != nil {
			s.add(history.Members().At(3).Key, *row.says)
		}
		list := s.readiness()
		require.True(t, list[0].Ready && list[1].Ready && list[2].Ready && s.confirmed(), row.want)
		require.Equal(t, row.want == "", list[3].Ready, row.want)
		require.Contains(t, list[3].Why, row.want)
	}
}

// At interval 1, a busy cluster decides many windows while the answer of a distant member is on its way. That member is ready
// once it has reached what the others had at first (spec G14).
func TestDistantMemberIsReadyAtAShortInterval(t *testing.T) {
	s := newSurvey()
	s.history = certtest.New("test", 1, 1, 1, 1).Epochs
	s.window = 2
	answer := func(near, distant message.Seq) Readiness {
		for i, executed := range []message.Seq{near, near, near, distant} {
			s.add(s.history.Members().At(i).Key, message.EpochStatus{Executed: executed})
		}
		return s.readiness()[3]
	}

	require.Contains(t, answer(100, 60).Why, "is 40 blocks behind")
	require.True(t, answer(140, 100).Ready)
}

// Peers that are no members cannot change what the members are compared with, however many they are (spec G14).
func TestStrangersSetNoNorm(t *testing.T) {
	history := certtest.New("test", 1).Epochs
	s := newSurvey()
	s.history = history
	s.add(history.Members().At(0).Key, message.EpochStatus{Executed: 100, Again: 1})
	for i := range 200 {
		s.add(transport.Peer{byte(i)}, message.EpochStatus{Executed: 999, Again: 9})
	}

	for range 10 { // the answers are visited in a random order
		executed, again := s.norm()
		require.EqualValues(t, 100, executed)
		require.EqualValues(t, 1, again)
	}
}
