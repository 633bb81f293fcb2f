package inject

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

func TestFaultyMemberDelaysRequestsAndFloods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Replica{Member: true}
		g := connect(t, r)
		door, err := r.door()
		require.NoError(t, err)
		frame, err := wire.Append(nil, &message.Requests{List: []message.Request{floodOpening(door, key(9))}})
		require.NoError(t, err)
		require.NoError(t, r.Fail(faulty.Prefix+"replicas=0,direct=omit,forwarded=50ms,filler=5,own=10"))

		g.hear(stranger, frame)
		g.hear(key(1).Public(), frame)
		time.Sleep(1050 * time.Millisecond)
		r.Heal()
		synctest.Sleep(time.Second)

		require.Equal(t, 1+5, g.heard, "the forwarded request and the fillers")
		require.Equal(t, 10, g.out.count(key(2).Public()))
	})
}

func TestFaultyMemberMustBeAnnounced(t *testing.T) {
	r := new(Replica)
	connect(t, r)

	require.ErrorIs(t, r.Fail(faulty.Prefix+"mute"), errors.ErrUnsupported)
}
