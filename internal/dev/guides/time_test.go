package guides_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

type auction struct {
	Time *agreed.Time // include it in Digest and Snapshot, as JSON
	Ends time.Time
	Over bool
}

func (a *auction) Execute(b *pbft.Block) [][]byte {
	results := make([][]byte, len(b.Ops))
	for i, op := range b.Ops {
		if !a.Time.Tick(op) { // Tick consumes the members' clock readings
			results[i] = a.apply(op.Data)
		}
		a.Over = a.Time.Reached(a.Ends)
	}
	return results
}

// apply sets the end of the auction if op is a time. Any other operation is a bid.
func (a *auction) apply(op []byte) []byte {
	if ends, err := time.Parse(time.RFC3339Nano, string(op)); err == nil {
		a.Ends = ends.UTC()
		return nil
	}
	if a.Over {
		return []byte("too late")
	}
	return []byte("accepted")
}

func (a *auction) Digest() pbft.Digest {
	state, err := json.Marshal(a)
	if err != nil {
		panic(err)
	}
	return sha256.Sum256(state)
}

func runAuction(ctx context.Context, file string, wall clock.Wall) error {
	node, err := twothirds.ReadNode(file)
	if err != nil {
		return err
	}
	var now *agreed.Time
	return twothirds.Run(ctx, file, func() (pbft.Config, error) {
		now, err = agreed.New(node.Genesis)
		return pbft.Config{Application: &auction{Time: now}}, err
	}, func(replica *pbft.Replica) {
		now.Start(replica, agreed.Config{Wall: wall})
	})
}

// An auction accepts bids until its end, and no longer.
func TestAuction(t *testing.T) {
	longtest.Slow(t)
	wall := clock.SystemWall{Vouched: true, Bound: time.Millisecond}
	ctx := startCluster(t, func(ctx context.Context, file string) error { return runAuction(ctx, file, wall) })
	c := dial(t)
	do := func(op string) string {
		result, err := c.Do(ctx, []byte(op))
		require.NoError(t, err)
		return string(result)
	}
	do(time.Now().Add(time.Hour).Format(time.RFC3339Nano))
	require.Equal(t, "accepted", do("bid"))
	ends := time.Now().Add(200 * time.Millisecond)
	do(ends.Format(time.RFC3339Nano))
	for result := ""; result != "too late"; {
		result = do("bid")
	}
	require.False(t, time.Now().Before(ends))
}
