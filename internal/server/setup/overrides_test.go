package setup

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
)

func overrideEntry(key crypto.PublicKey, address string) string {
	return fmt.Sprintf("[[member]]\nkey = %q\naddress = %q\n", crypto.FormatPublic(key), address)
}

// overridable returns a cluster without files, and a key.
func overridable(t *testing.T) (*Cluster, crypto.PublicKey) {
	key, err := NewKey(filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	return &Cluster{GenesisFile: filepath.Join(t.TempDir(), "genesis.toml")}, key.Public()
}

func TestInvalidOverrides(t *testing.T) {
	c, key := overridable(t)
	for text, want := range map[string]string{
		overrideEntry(key, "a:1") + overrideEntry(key, "b:1"): "listed twice",
		overrideEntry(key, "0.0.0.0:1"):                       "expected the HOST:PORT",
		overrideEntry(key, ":1"):                              "expected the HOST:PORT",
		overrideEntry(key, "a"):                               "missing port",
		overrideEntry(key, ""):                                "must not be empty",
		"[[member]]\nkey = '3'\naddress = 'a:1'":              "key: ",
		"[[member]]\naddress = 'a:1'":                         "key is missing",
	} {
		require.NoError(t, os.WriteFile(c.OverridesFile(), []byte(text), 0o600))
		err := c.ReloadOverrides()
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "addresses.toml")
		require.Empty(t, c.Overrides)
	}
}

func TestOverridesFollowTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, key := overridable(t)
		var log strings.Builder
		lookup := c.Override(slog.New(slog.NewTextHandler(&log, nil)))
		after := func(err error) string {
			require.NoError(t, err)
			for range 3 {
				time.Sleep(overridesMaxAge)
				lookup(key)
				synctest.Wait()
			}
			return lookup(key)
		}
		write := func(text string) error { return os.WriteFile(c.OverridesFile(), []byte(text), 0o600) }

		require.Equal(t, "a:1", after(write(overrideEntry(key, "a:1"))))
		require.Equal(t, "a:1", after(write("[[member")))
		require.Empty(t, after(write("")))
		require.Equal(t, "b:2", after(write(overrideEntry(key, "b:2"))))
		require.Empty(t, after(os.Remove(c.OverridesFile())))

		require.Equal(t, 1, strings.Count(log.String(), "keeping the previous ones"))
		require.Equal(t, 4, strings.Count(log.String(), "address overrides reloaded"))
	})
}
