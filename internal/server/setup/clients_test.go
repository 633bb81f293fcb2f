package setup

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
	"github.com/twothirds-bft/twothirds/transport/tcp"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// nodeWith returns the path of a node.toml, and a function that replaces the lines after those of testnet.
func nodeWith(t *testing.T) (path string, set func(format string, args ...any)) {
	path = filepath.Join(written(t), "replica0", "node.toml")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NotContains(t, string(text), "client", "a new file omits these keys")
	text = bytes.Replace(text, []byte("listen ="), []byte("# listen ="), 1)
	return path, func(format string, args ...any) {
		require.NoError(t, os.WriteFile(path, fmt.Appendf(bytes.Clone(text), format+"\n", args...), 0o600))
	}
}

func TestClientKeys(t *testing.T) {
	path, set := nodeWith(t)
	dir := filepath.Join(filepath.Dir(path), "clients")
	newKey := func(dir string) *crypto.PrivateKey {
		key, err := NewKey(dir)
		require.NoError(t, err)
		return key
	}
	private, listed, digits, openssl := newKey(dir), newKey(t.TempDir()), newKey(t.TempDir()), newKey(filepath.Join(dir, "ignored"))
	der, err := x509.MarshalPKIXPublicKey(openssl.TLSKey().Public())
	require.NoError(t, err)
	write := func(name string, text []byte) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	write("a.pub", []byte(crypto.FormatPublic(digits.Public())+"\n"))
	write("b.pem", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	write(".b.swp", []byte("no key"))
	read := func() Clients {
		n, err := ReadNode(path)
		require.NoError(t, err)
		return n.Clients()
	}
	require.Nil(t, read().Keys)
	require.GreaterOrEqual(t, read().Wanted, 10_000, "the default of testnet")
	set("client_keys = []")
	require.False(t, read().admit()(listed.Public()))
	set("client_keys = [%q]\nclient_keys_dir = 'clients'\nmax_clients = 7", crypto.FormatPublic(listed.Public()))
	want := map[transport.Peer]bool{private.Public(): true, listed.Public(): true, digits.Public(): true, openssl.Public(): true}
	require.Equal(t, Clients{Keys: want, Backup: map[transport.Peer]bool{}, Wanted: 7, Limit: 7, named: true}, read())

	write("notes.txt", []byte("no key"))
	for line, want := range map[string]string{
		"client_keys = ['12']":                      "client_keys, entry 1",
		"client_keys = 'clients'":                   "expected a list",
		"client_keys_dir = ''":                      "client_keys_dir is empty",
		"client_keys_dir = 'gone'":                  "no such file",
		"client_keys_dir = 'clients'":               "notes.txt",
		"client_keys = []\nallow_any_client = true": "contradicts",
		"max_clients = 0":                           "must be between 1 and",
	} {
		set("%s", line)
		_, err := ReadNode(path)
		require.ErrorContains(t, err, want, line)
	}
}

// Only the keys in backup_keys may download backups. They may connect in spite of client_keys (spec K4).
func TestBackupKeys(t *testing.T) {
	path, set := nodeWith(t)
	key, err := NewKey(t.TempDir())
	require.NoError(t, err)
	n, err := ReadNode(path)
	require.NoError(t, err)
	allow := n.allowBackup(nil)
	require.False(t, allow(key.Public()))
	set("client_keys = []\nbackup_keys = [%q]", crypto.FormatPublic(key.Public()))
	require.NoError(t, n.Reload())
	require.True(t, allow(key.Public()))
	require.True(t, n.Clients().admit()(key.Public()))
	require.False(t, allow(transport.Peer{1}))
	set("backup_keys = ['12']")
	require.ErrorContains(t, n.Reload(), "backup_keys, entry 1")
	set("")
	require.NoError(t, n.Reload())
	require.False(t, allow(key.Public()))
}

func TestReplicaBeyondLoopbackMustChooseItsClients(t *testing.T) {
	path, set := nodeWith(t)
	for lines, want := range map[string]error{
		"":                          nil,
		"listen = 'localhost:7600'": nil,
		"listen = '0.0.0.0:7600'":   errExposed,
		"listen = ':7600'":          errExposed,
		"listen = 'a.example:7600'": errExposed,
		"listen = ':7600'\nbackup_keys = []\nmax_clients = 9": errExposed,
		"listen = ':7600'\nallow_any_client = false":          errExposed,
		"listen = ':7600'\nallow_any_client = true":           nil,
		"listen = ':7600'\nclient_keys = []":                  nil,
	} {
		set("%s", lines)
		n, err := ReadNode(path)
		require.NoError(t, err)

		cfg := n.FileOnly()
		_, err = n.Check(cfg)
		require.ErrorIs(t, err, want, lines)

		cfg.Connect = n.Connect(nil)
		_, err = n.Check(cfg)
		require.NoError(t, err, "a program's own Connect is exempt")
	}
}

func TestReloadDoesNotOpenAReplica(t *testing.T) {
	path, set := nodeWith(t)
	set("client_keys = []")
	n, err := ReadNode(path)
	require.NoError(t, err)
	require.NoError(t, n.gate.expose("192.0.2.1:7600")) // as a start does, without opening the address

	set("")
	require.ErrorIs(t, n.Reload(), errExposed)
	require.NotNil(t, n.Clients().admit())

	set("allow_any_client = true")
	require.NoError(t, n.Reload())
	require.Nil(t, n.Clients().admit())
}

func TestMoveDoesNotOpenAReplica(t *testing.T) {
	path, _ := nodeWith(t)
	n, err := ReadNode(path)
	require.NoError(t, err)
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var log bytes.Buffer
	m := &movable{log: slog.New(slog.NewTextHandler(&log, nil)), gate: &n.gate, self: n.Public, cluster: n.Cluster, socket: socket.(*net.TCPListener)}
	defer m.Close()
	caller, err := net.Dial("tcp", socket.Addr().String())
	require.NoError(t, err)
	defer caller.Close()

	m.moveTo("192.0.2.1:7600")
	accepted, err := m.Accept()

	require.NoError(t, err)
	require.NoError(t, accepted.Close())
	require.Contains(t, log.String(), "allow_any_client")
}

func TestTestnetChoosesItsClients(t *testing.T) {
	local := []configfile.Address{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"}
	mixed := append(local[:3:3], "192.0.2.1:1")
	for name, c := range map[string]struct {
		net         Testnet
		listed, any bool
	}{
		"loopback":         {net: Testnet{Listen: local, AnyClient: true}},
		"one is remote":    {net: Testnet{Listen: mixed}, listed: true},
		"bound elsewhere":  {net: Testnet{Listen: local, Bind: mixed}, listed: true},
		"open to everyone": {net: Testnet{Listen: mixed, AnyClient: true}, any: true},
	} {
		c.net.Dir = filepath.Join(t.TempDir(), "net")
		c.net.Interval = 16
		require.NoError(t, c.net.Write())
		operator, err := ReadPublicKey(c.net.OperatorKey())
		require.Equal(t, c.listed, err == nil, name)

		for i := range 4 {
			n, err := ReadNode(filepath.Join(c.net.replicaDir(i), "node.toml"))
			require.NoError(t, err)
			_, err = n.Check(n.FileOnly())
			require.NoError(t, err, name)
			require.Equal(t, c.any, n.Settings.AnyClient, name)
			require.Equal(t, c.listed, n.Clients().Keys[operator], name)
			require.Equal(t, c.listed, n.Clients().Backup[operator], name)
		}
	}
}

// The list applies to the endpoint of a program's own Connect, or the replica does not start.
func TestListIsNeverIgnored(t *testing.T) {
	path, set := nodeWith(t)
	set("client_keys = []")
	n, err := ReadNode(path)
	require.NoError(t, err)
	network, ignore := memory.NewNetwork(), func(transport.Peer, []byte) {}
	join := func(h transport.Handler, _ func(transport.Peer)) (transport.Endpoint, error) {
		return network.Join(n.Key.Public(), transport.Config{Handler: h})
	}
	_, err = n.gated(func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		e, err := join(h, up)
		return struct{ transport.Endpoint }{e}, err
	}, nil)(ignore, nil)
	require.ErrorContains(t, err, "SetClients")

	e, err := n.gated(join, nil)(ignore, nil)
	require.NoError(t, err)
	c, err := network.JoinClient(transport.Peer{1}, transport.Config{Handler: ignore, Members: n.Members})
	require.NoError(t, err)
	l, _ := c.Link(n.Key.Public())
	require.ErrorIs(t, l.LastErr, transport.ReasonNotAdmitted)
	require.NoError(t, c.Close())
	require.NoError(t, e.Close())
}

// The settings of node.toml admit no key that the Admit of a program's own Connect refuses.
func TestOwnAdmitStays(t *testing.T) {
	path, set := nodeWith(t)
	set("max_clients = 7")
	n, err := ReadNode(path)
	require.NoError(t, err)
	network, ignore := memory.NewNetwork(), func(transport.Peer, []byte) {}
	e, err := n.gated(func(h transport.Handler, _ func(transport.Peer)) (transport.Endpoint, error) {
		return network.Join(n.Key.Public(), transport.Config{Handler: h, Admit: func(transport.Peer) bool { return false }})
	}, nil)(ignore, nil)
	require.NoError(t, err)
	c, err := network.JoinClient(transport.Peer{1}, transport.Config{Handler: ignore, Members: n.Members})
	require.NoError(t, err)
	l, _ := c.Link(n.Key.Public())
	require.ErrorIs(t, l.LastErr, transport.ReasonNotAdmitted)
	require.NoError(t, c.Close())
	require.NoError(t, e.Close())
}

// A reload admits a key that was not listed when the replica started, and refuses it again when it is removed.
func TestReloadReplacesTheFirstList(t *testing.T) {
	path, set := nodeWith(t)
	set("client_keys = []")
	n, err := ReadNode(path)
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n.Members = map[transport.Peer]string{n.Key.Public(): l.Addr().String()}
	ignore := func(transport.Peer, []byte) {}
	e, err := n.gated(n.Connect(l), slog.New(slog.DiscardHandler))(ignore, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	key, err := NewKey(t.TempDir())
	require.NoError(t, err)
	c, err := tcp.New(tcp.Config{Key: key.TLSKey(), Handler: ignore, Members: n.Members})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	await := func(admitted bool) {
		for limit := time.After(transporttest.Patience); ; {
			if l, _ := c.Link(n.Key.Public()); l.Connected == admitted && (admitted || errors.Is(l.LastErr, transport.ReasonNotAdmitted)) {
				return
			}
			select {
			case <-c.Changed():
			case <-limit:
				require.FailNow(t, "the list does not apply", "want admitted = %v", admitted)
			}
		}
	}
	await(false)
	set("client_keys = [%q]", crypto.FormatPublic(key.Public()))
	require.NoError(t, n.Reload())
	await(true)
	set("client_keys = []")
	require.NoError(t, n.Reload())
	await(false)
}

// introducing is an endpoint that keeps its Introducer.
type introducing struct {
	transport.Endpoint
	f transport.Introducer
}

func (e *introducing) SetIntroducer(f transport.Introducer) { e.f = f }

// A replica with a status page takes part in introductions like any other (spec G11).
func TestPagePassesTheIntroducerOn(t *testing.T) {
	inner := new(introducing)
	e, err := alsoClosing(func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) { return inner, nil }, nil)(nil, nil)
	require.NoError(t, err)

	e.(interface{ SetIntroducer(f transport.Introducer) }).SetIntroducer(func(transport.Peer, []byte) []byte { return nil })

	require.NotNil(t, inner.f)
}
