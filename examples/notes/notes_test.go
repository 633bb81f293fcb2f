package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// TestMain shortens the simulation unless long campaigns run, so that TestStore can stay as the guide shows it.
func TestMain(m *testing.M) {
	flag.Parse()
	if !longtest.Enabled() {
		_ = flag.Set("test.short", "true")
	}
	longtest.RunWithSlow(m, "^TestStore$")
}

func workload(src adversary.Source) []byte {
	key := src.Draw("key", 5)
	if src.Draw("write", 2) == 0 {
		return fmt.Appendf(nil, "k%d", key)
	}
	return fmt.Appendf(nil, "k%d=%d", key, src.Draw("value", 100))
}

func TestStore(t *testing.T) {
	adversary.Check(t, adversary.ForApp(newStore), adversary.Workload(workload))
}

func TestReadFollowsWrite(t *testing.T) {
	s := newStore()

	results := s.Execute(&pbft.Block{Ops: []pbft.Op{{Data: []byte("sum=1+1=2")}, {Data: []byte("sum")}}})

	require.Equal(t, "1+1=2", string(results[1]))
	require.NotEqual(t, newStore().Digest(), s.Digest())
}

// Four replicas serve a client. One then loses its log, is refused, and rejoins as a learner that serves the client.
func TestLostDisk(t *testing.T) {
	longtest.Slow(t)
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	file := func(i int) string { return filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml") }
	start := func(i int, learn bool) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { assert.NoError(t, run(ctx, file(i), learn)) })
		t.Cleanup(wg.Wait)
		return func() { cancel(); wg.Wait() }
	}
	start(0, false)
	start(1, false)
	start(2, false)
	stop := start(3, false)
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{})
	require.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	read := func(op string) {
		result, err := c.Do(ctx, []byte(op))
		require.NoError(t, err)
		require.Equal(t, "hello", string(result))
	}
	replies := func() uint64 { r := c.Status().Replicas[3]; return r.Counted + r.Unasked }
	awaitReplies := func() { // until replica 3 has started and executes new operations
		for before := replies(); replies() < before+5; {
			read("greeting")
		}
	}
	read("greeting=hello")
	answer, err := c.Read(ctx, []byte("greeting"))
	require.NoError(t, err)
	require.Equal(t, "hello", string(answer))
	awaitReplies()

	stop()
	node, err := twothirds.ReadNode(file(3))
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(node.LogDir))
	require.ErrorContains(t, run(ctx, file(3), false), "Learn")
	start(3, true)
	awaitReplies()
	require.Zero(t, c.Status().Replicas[3].Disagreed)
}

// run runs a replica in this process, which Main would end.
func run(ctx context.Context, file string, learn bool) error {
	return twothirds.Run(ctx, file, func() (pbft.Config, error) {
		cfg, err := open("")
		cfg.Learn, cfg.Scratch = learn, func() (pbft.Application, error) { return newStore(), nil }
		return cfg, err
	}, nil)
}
