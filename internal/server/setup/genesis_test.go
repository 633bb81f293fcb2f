package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/configfile/configtest"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// written writes the files of a new cluster and returns their directory.
func written(t *testing.T) (dir string) {
	dir = filepath.Join(t.TempDir(), "net")
	net := Testnet{
		Dir: dir, Interval: 128, TimeoutMin: 1500e6,
		Listen: []configfile.Address{"[::1]:7600", "[::1]:7601", "[::1]:7602", "[::1]:7603"},
	}
	require.NoError(t, net.Write())
	return dir
}

// Every notation of a member's key gives the same genesis.
func TestGenesisKeyNotations(t *testing.T) {
	path := filepath.Join(written(t), "genesis.toml")
	want, _, err := ReadGenesis(path)
	require.NoError(t, err)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	digits := crypto.FormatPublic(want.Members[2].Key)
	for _, form := range []string{strings.ToUpper(digits), "0x" + digits, digits + " "} {
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), digits, form, 1)), 0o600))
		got, _, err := ReadGenesis(path)
		require.NoError(t, err, form)
		require.Equal(t, want, got, form)
	}
}

// Two members cannot have one address, however it is spelled.
func TestGenesisWithSharedAddress(t *testing.T) {
	path := filepath.Join(written(t), "genesis.toml")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, c := range []struct {
		one, other string
		same       bool
	}{
		{"10.0.0.1:7000", "10.0.0.1:7000", true},
		{"10.0.0.1:7000", " 10.0.0.1:07000", true},
		{"10.0.0.1:7000", "[::ffff:10.0.0.1]:7000", true},
		{"[2001:db8::a]:7000", "[2001:DB8:0:0:0:0:0:A]:7000", true},
		{"a.example:7000", "A.Example.:7000", true},
		{"a.example:443", "a.example:https", true},
		{"127.0.0.1:7000", "LocalHost:7000", true},
		{"localhost:7000", "[::1]:7000", true},
		{"0.0.0.0:7000", "127.0.0.1:7000", true},
		{"10.0.0.1:7000", "10.0.0.1:7001", false},
		{"127.0.0.1:7000", "127.0.0.2:7000", false},
		{"127.0.0.1:7000", "[::1]:7000", false},
		{"[fe80::1%eth0]:7000", "[fe80::1%eth1]:7000", false},
		{"127.0.0.1:0", "127.0.0.1:0", false},
	} {
		changed := strings.NewReplacer("[::1]:7601", c.one, "[::1]:7603", c.other).Replace(string(text))
		require.NoError(t, os.WriteFile(path, []byte(changed), 0o600))
		_, _, err := ReadGenesis(path)
		if c.same {
			require.ErrorContains(t, err, "is the same as the address of member 1", c)
		} else {
			require.NoError(t, err, c)
		}
		_, _, err = genesis.Read(path, nil, nil)
		require.NoError(t, err, "checking proofs needs no addresses")
	}
}

// Equivalent notations and encodings of a file give the same configuration, and typing mistakes are rejected.
func TestFilesWrittenAgain(t *testing.T) {
	longtest.Slow(t)
	dir := written(t)
	for name, read := range map[string]func(file string) (any, error){
		"genesis.toml": func(file string) (any, error) {
			g, addresses, err := ReadGenesis(file)
			return []any{g, addresses}, err
		},
		"replica3/node.toml": func(file string) (any, error) {
			var n NodeFile
			_, err := Read(file, nodeRules, &n)
			return n, err
		},
	} {
		file := filepath.Join(dir, name)
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		plain := strings.NewReplacer("id = 0", "id = 9", "level = 0", "level = 4", "window = 0", "window = 7").Replace(string(text))
		t.Run(name, func(t *testing.T) {
			configtest.TOML(t, plain, func(text []byte) (any, error) {
				require.NoError(t, os.WriteFile(file, text, 0o600))
				return read(file)
			})
		})
	}
}

// A new genesis.toml shows optional keys as comments with their defaults. Setting such a key, even to its default,
// changes the cluster id.
func TestGenesisSaysWhatIsAgreed(t *testing.T) {
	path := filepath.Join(written(t), "genesis.toml")
	silent, _, err := ReadGenesis(path)
	require.NoError(t, err)
	require.Zero(t, silent.ReplyBytes+silent.OpBytes+silent.BlockBytes)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, regexp.MustCompile(`(?m)^# (\w+ = )`).ReplaceAll(text, []byte("$1")), 0o600))
	said, _, err := ReadGenesis(path)
	require.NoError(t, err)
	require.Equal(t, silent.Limits(), said.Limits())
	limits, err := session.Config{}.Agreed(&said)
	require.NoError(t, err)
	defaults := session.New(session.Config{}).Config()
	require.Equal(t, []any{sessions, defaults.Window, defaults.ReplyBytes}, []any{limits.Sessions, limits.Window, limits.ReplyBytes})
	one, _, err := silent.Cluster()
	require.NoError(t, err)
	other, _, err := said.Cluster()
	require.NoError(t, err)
	require.NotEqual(t, one, other)

	require.NoError(t, os.WriteFile(path, bytes.Replace(text, []byte("# session_window = 1024"), []byte("session_window = 100"), 1), 0o600))
	_, _, err = ReadGenesis(path)
	require.ErrorContains(t, err, "session_window = 100: must be a power of two")
}
