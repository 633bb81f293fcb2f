package state_test

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/table"
)

// Each trial changes the offer of one replica, and each offer makes a block. That must not go on without end (spec X17).
func TestChangingOfferLeavesTheClusterIdle(t *testing.T) {
	rules := state.Config{Apply: func(*state.Tx, pbft.Op) ([]byte, error) { return nil, nil }}
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		var trials atomic.Int64
		c.delay = time.Millisecond
		c.start(0, 1, 2)
		c.rules.NewestVersion = 2
		c.rules.Migrate = func(tx *state.Tx) error {
			if tx.Version() == 2 || tx.Version() == 1 && trials.Add(1)%2 == 0 {
				return errors.New("not now")
			}
			return nil
		}

		c.start(3)
		synctest.Sleep(time.Second)

		require.Positive(t, trials.Load())
		require.Less(t, trials.Load(), int64(3))
	})
}

// One replica tries its migrations many times, because the last one fails.
func TestRiskIsLoggedOnce(t *testing.T) {
	type name struct{ Text string }
	text := func(n name) string { return n.Text }
	names := table.New("names", text)
	rules := migrations{adopts(1), nil, func(*state.Tx) { panic("not yet") }}.rules()
	rules.Indexes = []state.Index{table.NewUnique(names, "text", text).Since(1)}
	rules.Apply = func(tx *state.Tx, op pbft.Op) ([]byte, error) { return nil, names.Put(tx, name{string(op.Data)}) }
	rules.Expire = func(*state.Tx, string) error { return nil }
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		var log strings.Builder
		c.rules.NewestVersion = 0
		c.start(0, 1, 2)
		c.rules = rules
		c.logs = slog.NewTextHandler(&log, nil)
		c.start(3)

		for range 5 {
			c.do("a")
			time.Sleep(time.Second)
		}
		c.stop(3)

		require.Equal(t, 1, strings.Count(log.String(), "version 1 builds the unique index names.text"))
	})
}

const editionWarning = "the rules have edition 0"

func TestEditionWarning(t *testing.T) {
	trimmed := migrations{nil, nil}.rules()
	trimmed.OldestVersion = 1
	for name, c := range map[string]struct {
		rules state.Config
		warns bool
	}{
		"no Migrate":        {state.Config{}, true},
		"no adoption":       {migrations{nil, reads}.rules(), true},
		"edition 1":         {migrations{adopts(1)}.rules(), false},
		"later adoption":    {migrations{nil, reads, adopts(2)}.rules(), false},
		"needs a state":     {migrations{nil, func(*state.Tx) { panic("empty") }}.rules(), false},
		"without version 0": {trimmed, false},
	} {
		store, _ := setup.StoreOf(newScripted(t, c.rules))

		require.Equal(t, c.warns, strings.Contains(store.EditionWarning(""), editionWarning), name)
	}
}

func TestCommandsWarnOfEdition0(t *testing.T) {
	longtest.Slow(t)
	for _, args := range []string{"", "--check"} {
		for _, c := range []struct{ level, edition, warnings int }{{3, 0, 1}, {3, 1, 0}, {4, 0, 0}} {
			t.Chdir(t.TempDir())
			_, err := cli.DevelopmentCluster("net", func(dir, listen, admin string) error {
				cluster := setup.Testnet{
					Dir: dir, Listen: []configfile.Address{configfile.Address(listen)}, Admin: []configfile.Address{configfile.Address(admin)},
					Interval: 128, Level: uint32(c.level),
				}
				return cluster.Write()
			})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			program := cli.Program{Open: state.Opener(migrations{adopts(c.edition)}.rules())}
			program.Started = append(program.Started, func(*pbft.Replica, pbft.Application) { cancel() })
			var out, log strings.Builder
			root := program.Command("app", new(flag.FlagSet))
			root.SetOut(&out)
			root.SetErr(&log)

			status := cli.Run(ctx, root, append(strings.Fields(args), "--dev=net"))
			cancel()

			require.Zero(t, status, log.String())
			require.Equal(t, c.warnings, strings.Count(out.String()+log.String(), editionWarning), args)
		}
	}
}

func TestAdversaryWarnsOfEdition0(t *testing.T) {
	longtest.Only(t)
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForDir(migrations{nil}.rules().Open), adversary.Worlds(1), adversary.Level3())
		return
	}
	inner := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	inner.Env = append(os.Environ(), "TWOTHIRDS_INNER=1")

	output, err := inner.CombinedOutput()

	require.NoError(t, err, "%s", output)
	require.Equal(t, 1, strings.Count(string(output), editionWarning))
}
