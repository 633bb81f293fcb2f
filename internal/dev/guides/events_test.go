package guides_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

func admitWatcher(v *state.View, key message.PublicKey) error {
	if v.Get("banned/"+string(key[:])) != nil {
		return errors.New("this key is banned")
	}
	return nil
}

func mirror(ctx context.Context, c *client.Client, after client.Cursor, store func([]client.Event) error) error {
	for events, err := range c.Watch(ctx, after) {
		if err == nil {
			err = store(events)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func TestFollowEvents(t *testing.T) {
	rules := state.Config{AdmitWatcher: admitWatcher, Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
		tx.KeepEvents(1, 100)
		tx.Emit(op.Data)
		if tx.LastEvent() == 3 {
			tx.Set("banned/"+string(op.Client[:]), nil)
		}
		return nil, nil
	}}
	ctx := startCluster(t, func(ctx context.Context, file string) error {
		s, err := rules.Open(filepath.Join(filepath.Dir(file), "state"))
		if err != nil {
			return err
		}
		defer s.Close()
		return twothirds.Run(ctx, file, func() (pbft.Config, error) { return pbft.Config{Application: s}, nil }, nil)
	})
	c, after := dial(t), client.Cursor{}
	for _, op := range []string{"first", "second", "third"} {
		_, err := c.Do(ctx, []byte(op))
		require.NoError(t, err)
		err = mirror(ctx, c, after, func(events []client.Event) error {
			require.Equal(t, op, string(events[0].Data))
			require.Equal(t, c.Seen(), events[0].Block)
			after = events[0].Cursor
			return io.EOF
		})
		if op == "third" {
			require.ErrorIs(t, err, client.ErrWatchDenied)
		}
	}
	require.EqualValues(t, 2, after.Event)
}
