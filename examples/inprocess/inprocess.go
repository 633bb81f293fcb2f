// Package inprocess runs a cluster within one process for the other examples. Its network and logs are in memory, so it
// needs no setup and leaves no files. Tests can use the same approach to run a real application with the real protocol.
package inprocess

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	links "github.com/twothirds-bft/twothirds/transport/memory"
)

// Cluster is a running cluster of four replicas, with one client for [Cluster.Do].
type Cluster struct {
	Replicas []*pbft.Replica
	Lines    []*Line // Lines[i] connects Replicas[i] to the network

	genesis message.Genesis
	members map[transport.Peer]string
	net     *links.Network
	clients []*client.Client
}

// Start starts a cluster. It calls begin once for each replica, in order, to create that replica's application.
func Start(name string, begin func(g message.Genesis, replica int) (pbft.Application, error)) (*Cluster, error) {
	return StartWithScratch(name, begin, nil)
}

// StartWithScratch is like Start, for an application with snapshots. scratch creates the empty instances in which a
// replica tests its snapshots (see [pbft.Config.Scratch]). It may be nil, and it may be called concurrently.
func StartWithScratch(name string, begin, scratch func(g message.Genesis, replica int) (pbft.Application, error)) (*Cluster, error) {
	const n = 4
	var keys [n]*crypto.PrivateKey
	c := &Cluster{genesis: message.Genesis{Name: name, Interval: 128, Level: message.FoundingLevel}, members: map[transport.Peer]string{}, net: links.NewNetwork()}
	for i := range keys {
		k, err := crypto.Generate(rand.Reader)
		if err != nil {
			return nil, err
		}
		keys[i] = k
		c.members[k.Public()] = ""
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: k.Public(), Power: 1})
	}
	for i, k := range keys {
		app, err := begin(c.genesis, i)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		line := newLine()
		cfg := pbft.Config{
			Genesis: c.genesis, Self: message.ReplicaID(i), Key: k, Log: memory.New(), Bootstrap: true, Application: app, Logger: quiet,
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return line.join(c.net.Join, k.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
			},
		}
		if scratch != nil {
			cfg.Scratch = func() (pbft.Application, error) { return scratch(c.genesis, i) }
		}
		r, err := pbft.Start(cfg)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.Replicas, c.Lines = append(c.Replicas, r), append(c.Lines, line)
	}
	if _, _, err := c.Client(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

var quiet = slog.New(slog.DiscardHandler)

// Client returns an additional client and its connection to the network. [Cluster.Close] closes the client.
func (c *Cluster) Client() (*client.Client, *Line, error) {
	k, err := crypto.Generate(rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	line := newLine()
	cl, err := client.New(client.Config{
		Genesis: c.genesis, Key: k, Logger: quiet,
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return line.join(c.net.JoinClient, k.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
		},
	})
	if err != nil {
		return nil, nil, err
	}
	c.clients = append(c.clients, cl)
	return cl, line, nil
}

// Do executes an operation and returns the result on which the replicas agree.
func (c *Cluster) Do(ctx context.Context, op string) (string, error) {
	result, err := c.clients[0].Do(ctx, []byte(op))
	return string(result), err
}

// Close stops all clients and replicas.
func (c *Cluster) Close() error {
	var err error
	for _, cl := range c.clients {
		err = errors.Join(err, cl.Close())
	}
	for _, r := range c.Replicas {
		err = errors.Join(err, r.Close())
	}
	return err
}
