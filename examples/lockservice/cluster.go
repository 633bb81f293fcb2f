//go:build unix

package main

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

var quiet = slog.New(slog.DiscardHandler)

// cluster runs four replicas of the lock service in this process. Clients in other processes connect over TCP.
type cluster struct {
	genesis  string // path of the genesis file
	replicas []*pbft.Replica
}

func startCluster(dir, name string) (*cluster, error) {
	c := &cluster{genesis: filepath.Join(dir, name+".toml")}
	var keys []*crypto.PrivateKey
	var ports []net.Listener
	var text strings.Builder
	fmt.Fprintf(&text, "name = %q\ninterval = 128\nlevel = %d\n", name, message.FoundingLevel)
	for i := range 4 {
		key, err := crypto.Generate(rand.Reader)
		if err != nil {
			return nil, err
		}
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		keys, ports = append(keys, key), append(ports, port)
		fmt.Fprintf(&text, "[[member]]\nid = %d\nkey = %q\npower = 1\naddress = %q\n", i, crypto.FormatPublic(key.Public()), port.Addr())
	}
	if err := os.WriteFile(c.genesis, []byte(text.String()), 0o600); err != nil {
		return nil, err
	}
	genesis, members, err := twothirds.ReadGenesis(c.genesis)
	if err != nil {
		return nil, err
	}
	for i, key := range keys {
		r, err := pbft.Start(pbft.Config{
			Genesis: genesis, Self: message.ReplicaID(i), Key: key, Log: memory.New(), Bootstrap: true, Logger: quiet,
			Application: lock.NewLocks(), Connect: tcp.Connect(key.TLSKey(), members, ports[i]),
			Scratch: func() (pbft.Application, error) { return lock.NewLocks(), nil },
		})
		if err != nil {
			c.close()
			return nil, err
		}
		c.replicas = append(c.replicas, r)
	}
	return c, nil
}

func (c *cluster) close() {
	for _, r := range c.replicas {
		_ = r.Close()
	}
}
