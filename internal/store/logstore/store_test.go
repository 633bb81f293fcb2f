package logstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// A log is opened only by its owner, a new one only on request, and a voter's log never becomes a learner's without a
// reason (spec R2, R4, R6).
func TestOpen(t *testing.T) {
	own := newOwner(message.Digest{1}, 2)
	learner, foreign := own, newOwner(message.Digest{31: 9}, 2)
	learner.Learner = true
	owner := func(o Owner) storage.Record { return storage.Record{Slot: slotOwner, Data: o.encode()} }
	state := storage.Record{Slot: slotState, Data: appendState(nil, new(core.HardState))}
	forgotten := storage.Record{Slot: slotForgotten, Data: appendForgotten(nil, new(core.ForgottenError))}
	for name, c := range map[string]struct {
		log                    []storage.Record
		plain, bootstrap, lost error // without a flag, with Bootstrap and with Learn
	}{
		"empty":            {nil, ErrNotBootstrapped, nil, nil},
		"formatted":        {[]storage.Record{owner(own)}, nil, nil, ErrHasVotes},
		"used":             {[]storage.Record{owner(own), state}, nil, ErrBootstrapped, ErrHasVotes},
		"forgot a vote":    {[]storage.Record{owner(own), state, forgotten}, nil, ErrBootstrapped, nil},
		"a learner's":      {[]storage.Record{owner(learner)}, nil, ErrBootstrapped, nil},
		"foreign and new":  {[]storage.Record{owner(foreign)}, ErrWrongCluster, nil, ErrWrongCluster},
		"foreign and used": {[]storage.Record{owner(foreign), state}, ErrWrongCluster, ErrWrongCluster, ErrWrongCluster},
	} {
		log := memory.New()
		require.NoError(t, log.Write(c.log))
		for i, want := range []error{c.plain, c.bootstrap, c.lost} {
			s, err := Open(log, Config{Cluster: own.Cluster, Self: own.Replica, Bootstrap: i == 1, Learn: i == 2})
			require.Equal(t, want, err, "%s, way %d", name, i)
			if err == nil {
				require.Equal(t, i == 2 || name == "a learner's", s.Learner(), "%s, way %d", name, i)
			}
		}
	}
}
