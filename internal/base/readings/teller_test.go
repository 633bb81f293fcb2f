package readings

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// asking is a replica, a source and a clock with which a reading is always due from some time on.
type asking struct {
	members *message.Members
	from    time.Time
	done    chan struct{}
}

func (a asking) Members() *message.Members            { return a.members }
func (a asking) Done() <-chan struct{}                { return a.done }
func (asking) Err() error                             { return nil }
func (asking) Agreed() uint64                         { return 0 }
func (asking) Reported() map[message.ReplicaID]uint64 { return nil }

func (asking) Now() (clock.Interval, error) {
	return clock.Interval{Earliest: time.Now(), Latest: time.Now()}, nil
}

func (a asking) Due(message.PublicKey, *message.Members, *Reading) []byte {
	if time.Now().Before(a.from) {
		return nil
	}
	return []byte(Request)
}

// A faulty member that requests readings without a pause gets only the first two early (spec X19).
func TestWakesDoNotRaiseTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 2*time.Second + Every/2
		members, err := message.NewMembers(0, []message.Member{{Key: voter(0), Power: 1}})
		require.NoError(t, err)
		a := asking{members: members, from: time.Now().Add(pause), done: make(chan struct{})}
		wake, submitted := make(chan struct{}), 0
		teller := &Teller{Replica: a, Wall: a, Quiet: true, Wake: wake, Source: func() Source { return a }}
		teller.Submit = func([]byte) error {
			submitted++
			time.Sleep(time.Millisecond)
			return nil
		}
		time.AfterFunc(pause, func() { close(wake) })
		time.AfterFunc(pause+50*Every, func() { close(a.done) })

		teller.Run()

		require.Equal(t, 50+earlyLooks, submitted)
	})
}
