package twothirds_test

import (
	"context"
	stdcrypto "crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// vaultEnv names a directory. If it is set, the test binary is a Vault on its standard input and output.
const vaultEnv = "TWOTHIRDS_TEST_VAULT"

// Vault holds the keys of replicas 0 to 4 and of a client. It is slow, and of every 20 answers one is an error and one
// an invalid signature.
type Vault struct {
	keys  [6]*crypto.PrivateKey
	down  [6]atomic.Bool
	calls atomic.Int64
}

// VaultCall holds the arguments of Vault's methods.
type VaultCall struct {
	Key  int
	Msg  []byte
	Down bool
}

func (v *Vault) Public(c VaultCall, key *crypto.PublicKey) error {
	*key = v.keys[c.Key].Public()
	return nil
}

func (v *Vault) SetDown(c VaultCall, was *bool) error {
	*was = v.down[c.Key].Swap(c.Down)
	return nil
}

func (v *Vault) Sign(c VaultCall, sig *[]byte) (err error) {
	*sig, err = signingtest.Device{Key: v.keys[c.Key], Before: func([]byte) signingtest.Fault {
		<-time.After(2 * time.Millisecond)
		switch n := v.calls.Add(1) % 20; {
		case n == 0 || v.down[c.Key].Load():
			return signingtest.Fail
		case n == 10:
			return signingtest.Corrupt
		}
		return signingtest.None
	}}.Sign(nil, c.Msg, stdcrypto.Hash(0))
	return err
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

// serveVault writes the files of a cluster, keeps its keys to itself, and signs until its input ends.
func serveVault(dir string) error {
	v := new(Vault)
	if err := setuptest.Write(dir, 4); err != nil {
		return err
	}
	for i := range v.keys {
		home := filepath.Join(dir, fmt.Sprint("replica", i))
		var err error
		if i < 4 {
			v.keys[i], err = crypto.LoadKey(filepath.Join(home, "key.pem"))
		} else {
			v.keys[i], err = setup.NewKey(home)
		}
		if err = errors.Join(err, os.Remove(filepath.Join(home, "key.pem"))); err != nil {
			return err
		}
	}
	if err := rpc.Register(v); err != nil {
		return err
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

// vaultKey is a signer of the standard library's type whose key is in a Vault.
type vaultKey struct {
	vault  *rpc.Client
	index  int
	public crypto.PublicKey
}

func (k vaultKey) Public() stdcrypto.PublicKey { return ed25519.PublicKey(k.public[:]) }

func (k vaultKey) Sign(_ io.Reader, msg []byte, _ stdcrypto.SignerOpts) (sig []byte, err error) {
	err = k.vault.Call("Vault.Sign", VaultCall{Key: k.index, Msg: msg}, &sig)
	return sig, err
}

// startVault starts a Vault in another process, and returns it with the signers of its keys.
func startVault(t *testing.T, dir string) (vault *rpc.Client, signers [6]crypto.Signer) {
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = append(os.Environ(), vaultEnv+"="+dir), os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	vault = rpc.NewClient(pipes{out, in})
	t.Cleanup(func() { assert.NoError(t, errors.Join(vault.Close(), cmd.Wait())) })
	for i := range signers {
		key := vaultKey{vault: vault, index: i}
		require.NoError(t, vault.Call("Vault.Public", VaultCall{Key: i}, &key.public))
		signers[i], err = crypto.NewExternalSigner(key)
		require.NoError(t, err)
	}
	return vault, signers
}

func removeKeySetting(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, regexp.MustCompile(`(?m)^key *=.*$`).ReplaceAll(text, nil), 0o600))
}

// untilSigned repeats f while it fails because of the signer.
func untilSigned(t *testing.T, f func() error) {
	t.Helper()
	err := f()
	for errors.Is(err, crypto.ErrSigner) && !errors.Is(err, context.DeadlineExceeded) {
		err = f()
	}
	require.NoError(t, err)
}

// A cluster works over TLS although all private keys are in another process, which is slow and sometimes fails. It
// certifies a result, adds a member, and outlasts an outage of two signers (spec D4).
func TestKeysInAnotherProcess(t *testing.T) {
	longtest.Slow(t)
	dir := filepath.Join(t.TempDir(), "net")
	vault, signers := startVault(t, dir)
	file := func(i int) string { return filepath.Join(dir, fmt.Sprint("replica", i), "node.toml") }
	config := func(i int) pbft.Config {
		return pbft.Config{Application: &counter{}, Key: signers[i], Bootstrap: i == 4, Logger: slog.New(slog.DiscardHandler)}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	var joiner sync.WaitGroup
	defer joiner.Wait()
	defer cancel()
	var replicas [4]*pbft.Replica
	for i := range replicas {
		removeKeySetting(t, file(i))
		r, err := twothirds.Start(file(i), config(i))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, r.Close()) })
		replicas[i] = r
	}
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{Key: signers[5], Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer c.Close()
	sum := 0
	add := func() {
		sum++
		untilSigned(t, func() error {
			result, err := c.Do(ctx, []byte("add"))
			assert.True(t, err != nil || string(result) == fmt.Sprint(sum), "result %s of operation %d", result, sum)
			return err
		})
	}
	for range 20 {
		add()
	}

	setDown := func(down bool) {
		for _, i := range []int{2, 3} {
			require.NoError(t, vault.Call("Vault.SetDown", VaultCall{Key: i, Down: down}, new(bool)))
		}
	}
	setDown(true)
	var submit sync.WaitGroup
	submit.Go(func() {
		_, err := replicas[0].Submit(ctx, []byte("add"))
		assert.NoError(t, err)
	})
	assert.Eventually(t, func() bool {
		return replicas[2].Status().Condition == core.AwaitsSigner || replicas[3].Status().Condition == core.AwaitsSigner
	}, time.Minute, time.Millisecond)
	setDown(false)
	submit.Wait()
	sum++
	add()

	ports, err := loopback.Listen(1)
	require.NoError(t, err)
	address := ports[0].Addr().String()
	ports.Close()
	member, err := twothirds.ReadNode(file(0))
	require.NoError(t, err)
	text := fmt.Sprintf("genesis = '../genesis.toml'\nlog = 'log'\npublic_key = %q\njoin = %q\n", crypto.FormatPublic(signers[4].Public()), member.Listen)
	require.NoError(t, os.WriteFile(file(4), []byte(text), 0o600))
	joined := make(chan *pbft.Replica, 1)
	joiner.Go(func() {
		defer close(joined)
		assert.NoError(t, twothirds.Run(ctx, file(4), func() (pbft.Config, error) { return config(4), nil }, func(r *pbft.Replica) { joined <- r }))
	})
	door := replicas[0].Door()
	change := &message.Change{From: door.Members().Digest(), To: append(door.Members().List(), message.Member{ID: 4, Key: signers[4].Public(), Address: address})}
	for i := range 3 {
		untilSigned(t, func() error { return change.Sign(door.Cluster(), message.ReplicaID(i), signers[i]) })
	}
	untilSigned(t, func() error { return c.Reconfigure(ctx, change, true) })
	add()
	added := <-joined
	require.NotNil(t, added)
	require.Eventually(t, func() bool { return added.Status().Executed > added.Door().Epochs().Root().Seq }, time.Minute, time.Millisecond)
	untilSigned(t, func() error {
		_, err := c.DoCertified(ctx, []byte("add"))
		return err
	})
	for _, r := range replicas {
		require.Empty(t, r.Evidence())
	}
}

// A node.toml has a key file or the program passes a signer, and that must be the member's.
func TestSignerAndNodeFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	file := filepath.Join(dir, "replica1", "node.toml")
	before, err := twothirds.ReadNode(file)
	require.NoError(t, err)
	stranger, err := setup.NewKey(filepath.Join(dir, "stranger"))
	require.NoError(t, err)
	fails := func(key crypto.Signer, want string) {
		t.Helper()
		_, err := twothirds.Start(file, pbft.Config{Application: &counter{}, Key: key})
		require.ErrorContains(t, err, want)
	}
	fails(before.Key, "names a key file too")
	removeKeySetting(t, file)
	fails(nil, "key is missing")
	fails(stranger, "pass that replica's signer")
	fails((*crypto.ExternalSigner)(nil), "nil pointer")

	after, err := twothirds.ReadNode(file)
	require.NoError(t, err)
	before.Key = nil
	require.Equal(t, before, after)
	for settings, want := range map[string]string{
		"":                                  "key is missing",
		"self = 9":                          "key is missing",
		"public_key = 'x'":                  "public_key: ",
		"public_key = 'x'\nkey = 'key.pem'": "both set",
	} {
		require.NoError(t, os.WriteFile(file, []byte("genesis = '../genesis.toml'\nlog = 'log'\n"+settings), 0o600))
		fails(stranger, want)
	}
}
