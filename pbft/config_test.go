package pbft_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/storage"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// Each error names the field and says what to do about it.
func TestValidate(t *testing.T) {
	for _, c := range []struct {
		name string
		bend func(*pbft.Config)
		says string // empty: valid
	}{
		{"as it is", func(*pbft.Config) {}, ""},
		{"no key", func(cfg *pbft.Config) { cfg.Key = nil }, "Key is required: set it to the signing key"},
		{"no log", func(cfg *pbft.Config) { cfg.Log = nil }, "Log is required: set it to"},
		{"no endpoint", func(cfg *pbft.Config) { cfg.Connect = nil }, "Connect is required: set it to"},
		{"no application", func(cfg *pbft.Config) { cfg.Application = nil }, "Application is required: set it to"},
		{"no members", func(cfg *pbft.Config) { cfg.Genesis.Members = nil }, "invalid membership"},
		{"twin", func(cfg *pbft.Config) { cfg.Genesis.Members[1].ID = 0 }, "the id or the key of replica 0 appears twice"},
		{"powerless", func(cfg *pbft.Config) { cfg.Genesis.Members[2].Power = 0 }, "power"},
		{"bad key", func(cfg *pbft.Config) { cfg.Genesis.Members[2].Key = message.PublicKey{} }, "key of replica 2 in the genesis"},
		{"stranger", func(cfg *pbft.Config) { cfg.Self = 9 }, "replica 9 is not a member; set Self to an id in Genesis.Members"},
		{"wrong key", func(cfg *pbft.Config) { cfg.Self = 1 }, "key does not match replica 1"},
		{"three", func(cfg *pbft.Config) { cfg.Genesis.Members = cfg.Genesis.Members[:3] }, "or set AllowFewer"},
		{"three, allowed", func(cfg *pbft.Config) { cfg.Genesis.Members, cfg.AllowFewer = cfg.Genesis.Members[:3], true }, ""},
		{"one giant", func(cfg *pbft.Config) { cfg.Genesis.Members[0].Power = 100 }, ""},
		{"no interval", func(cfg *pbft.Config) { cfg.Genesis.Interval = 0 }, "Genesis.Interval is 0; set the checkpoint interval, for example to 128"},
		{"long interval", func(cfg *pbft.Config) { cfg.Genesis.Interval = message.IntervalMax + 1 }, "interval above 512"},
		{"wide window", func(cfg *pbft.Config) { cfg.Window = 17 }, "window of 17 is not between 1 and Genesis.Interval, 16"},
		{"negative window", func(cfg *pbft.Config) { cfg.Window = -1 }, "0 selects the default"},
		{"negative block", func(cfg *pbft.Config) { cfg.BlockRequests = -1 }, "BlockRequests -1 is negative; 0 selects"},
		{"negative pool", func(cfg *pbft.Config) { cfg.PoolBytes = -1 }, "PoolBytes -1 is negative; 0 selects"},
		{"negative timeout", func(cfg *pbft.Config) { cfg.TimeoutMin = -1 }, "TimeoutMin -1ns is not between 0 and"},
		{"timeouts crossed", func(cfg *pbft.Config) { cfg.TimeoutMin, cfg.TimeoutMax = 2*time.Second, time.Second }, "change one of them"},
		{"above the default", func(cfg *pbft.Config) { cfg.TimeoutMin = time.Minute }, "TimeoutMax, 30s; change one of them"},
		{"long timeouts", func(cfg *pbft.Config) { cfg.TimeoutMin, cfg.TimeoutMax = time.Minute, time.Hour }, ""},
		{"sessions", func(cfg *pbft.Config) { cfg.Sessions = session.Config{Window: 65} }, "window 65 is not a power of two"},
		{"sessions as agreed", func(cfg *pbft.Config) { cfg.Genesis.Sessions, cfg.Sessions.Sessions = 100, 100 }, ""},
		{"sessions agreed otherwise", func(cfg *pbft.Config) { cfg.Genesis.Sessions, cfg.Sessions.Sessions = 100, 200 }, "Sessions.Sessions is 200, but the genesis sets 100"},
		{"session window agreed otherwise", func(cfg *pbft.Config) { cfg.Genesis.SessionWindow, cfg.Sessions.Window = 64, 128 }, "Sessions.Window is 128, but"},
		{"replies agreed otherwise", func(cfg *pbft.Config) { cfg.Genesis.ReplyBytes, cfg.Sessions.ReplyBytes = 1, 2 }, "Sessions.ReplyBytes is 2, but"},
		{"impossible sessions agreed", func(cfg *pbft.Config) { cfg.Genesis.SessionWindow = 65 }, "window 65 is not a power of two"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := newCluster(t, 4, nil).config(0, true)
			c.bend(&cfg)
			err := cfg.Validate()
			if c.says == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorIs(t, err, pbft.ErrConfig)
			require.ErrorContains(t, err, c.says)
			_, again := pbft.Start(cfg)
			require.ErrorContains(t, again, c.says, "Start asks Validate first")
			if cfg.Log != nil {
				require.ErrorIs(t, cfg.Log.Sync(), storage.ErrClosed, "a failed Start closes the log")
				require.Nil(t, cfg.Log.State(1), "and writes nothing before")
			}
		})
	}
}

// A replica starts from nothing only if it is told to, once, and from no log but its own (spec R2, R4).
func TestBootstrap(t *testing.T) {
	c := newCluster(t, 4, nil)
	cfg := c.config(0, true)
	cfg.Bootstrap = false
	_, err := pbft.Start(cfg)
	require.ErrorIs(t, err, pbft.ErrNotBootstrapped)
	require.ErrorContains(t, err, "set Bootstrap if this replica has never run")

	c.logs[0] = memlog.New()
	c.startAll()
	c.submit(0, "one")
	require.NoError(t, c.reps[0].Close())

	err = c.refuses(0, withBootstrap)
	require.ErrorIs(t, err, pbft.ErrBootstrapped)
	require.ErrorContains(t, err, "start the replica without Bootstrap")

	err = c.refuses(0, func(cfg *pbft.Config) { cfg.Genesis.Name = "another" })
	require.ErrorIs(t, err, pbft.ErrWrongCluster)

	err = c.refuses(0, func(cfg *pbft.Config) { cfg.Self, cfg.Key = 1, c.keys[1] })
	require.ErrorIs(t, err, pbft.ErrWrongCluster)
	require.ErrorContains(t, err, "check Genesis, Self")

	c.start(0, false)
}

// What an endpoint has begun when Connect fails is let go, and the log is closed.
func TestConnectFails(t *testing.T) {
	c := newCluster(t, 4, nil)
	cfg := c.config(0, true)
	refused := errors.New("address in use")
	called := make(chan struct{}, 2)
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		go func() { up(c.keys[1].Public()); called <- struct{}{} }()
		go func() { h(c.keys[1].Public(), []byte{0xff}); called <- struct{}{} }()
		return nil, refused
	}
	_, err := pbft.Start(cfg)
	require.ErrorIs(t, err, refused)
	<-called
	<-called
	require.ErrorIs(t, cfg.Log.Sync(), storage.ErrClosed)
}
