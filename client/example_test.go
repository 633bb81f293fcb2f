package client_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// This example connects over TLS with a key from a file.
func ExampleNew() {
	var genesis message.Genesis             // the same as the replicas'
	var addresses map[transport.Peer]string // the address of each replica, such as "10.0.0.1:7000"
	key, err := crypto.LoadKey("client.key")
	if err != nil {
		fmt.Println(err)
		return
	}
	c, err := client.New(client.Config{
		Genesis: genesis,
		Key:     key,
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			links := transport.Config{Members: addresses, Handler: h, OnUp: up}
			return tcp.New(tcp.Config{Config: links, Key: key.TLSKey()})
		},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()
	result, err := c.Do(context.Background(), []byte("put k v"))
	fmt.Printf("%q %v\n", result, err)
}

// This example executes many operations from one goroutine.
func ExampleClient_DoAll() {
	var c *client.Client // from client.New
	ops := [][]byte{[]byte("put a 1"), []byte("put b 2"), []byte("put c 3")}
	results, errs := c.DoAll(context.Background(), ops)
	for i := range ops {
		if errs != nil && errs[i] != nil {
			fmt.Println(errs[i]) // pass an *UnknownOutcomeError to Resolve
			continue
		}
		fmt.Printf("%q\n", results[i])
	}
}

// This example resolves an unknown outcome by waiting again with a longer timeout.
func ExampleClient_Resolve() {
	var c *client.Client // from client.New
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	result, err := c.Do(ctx, []byte("pay 5"))
	if unknown, ok := errors.AsType[*client.UnknownOutcomeError](err); ok {
		result, err = c.Resolve(context.Background(), unknown)
	}
	fmt.Printf("%q %v\n", result, err)
}

// This example adds an observer. Once it has been started with the certificates and has caught up, a second change can
// give it voting power.
func ExampleClient_Reconfigure() {
	var (
		c        *client.Client                          // from client.New
		cluster  message.Digest                          // from Genesis.Cluster
		voters   = map[message.ReplicaID]crypto.Signer{} // a quorum; each can also sign on its own machine
		newcomer message.PublicKey
	)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := c.Epochs(ctx); err != nil { // brings Members up to date
		fmt.Println(err)
		return
	}
	current := c.Members()
	change := &message.Change{From: current.Digest(), To: append(current.List(), message.Member{ID: 4, Key: newcomer, Address: "10.0.0.5:7000"})}
	change.Step.Plan = change.Digest(cluster) // a plan of one step, which needs feature level 2
	for id, key := range voters {
		if err := change.Sign(cluster, id, key); err != nil {
			fmt.Println(err)
			return
		}
	}
	if err := c.Reconfigure(ctx, change, false); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(c.Epochs(ctx)) // for pbft.Config.Epochs of the new member
}
