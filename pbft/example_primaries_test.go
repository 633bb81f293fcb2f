package pbft_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	memnet "github.com/twothirds-bft/twothirds/transport/memory"
)

// This example watches the primary from replica 3, and shuts the first one down.
func ExampleReplica_Primaries() {
	replicas := startCluster()
	defer func() {
		for _, r := range replicas {
			_ = r.Close()
		}
	}()
	ctx := context.Background()
	for _, r := range replicas { // waits until all of them take part
		if _, err := r.Submit(ctx, []byte("next")); err != nil {
			log.Fatal(err)
		}
	}

	for primary, err := range replicas[3].Primaries(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("replica %d is the primary of view %d\n", primary.ID, primary.View)
		if primary.ID != 0 {
			break
		}
		if err := replicas[0].Close(); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// replica 0 is the primary of view 0
	// replica 1 is the primary of view 1
}

// startCluster starts four replicas as in the example of the package.
func startCluster() []*pbft.Replica {
	genesis := message.Genesis{Name: "example", Interval: 128, Level: message.FoundingLevel}
	keys, addresses := make([]*crypto.PrivateKey, 4), map[transport.Peer]string{}
	for i := range keys {
		key, err := crypto.Generate(rand.Reader)
		if err != nil {
			log.Fatal(err)
		}
		keys[i], addresses[key.Public()] = key, "" // links in memory need no address
		genesis.Members = append(genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key.Public(), Power: 1})
	}

	network := memnet.NewNetwork()
	var replicas []*pbft.Replica
	for i, key := range keys {
		r, err := pbft.Start(pbft.Config{
			Genesis: genesis, Self: message.ReplicaID(i), Key: key,
			Application: &tickets{},
			Log:         memlog.New(),
			Bootstrap:   true,             // the log is new
			TimeoutMin:  20 * time.Second, // a handover waits for no timeout
			Logger:      slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return network.Join(key.Public(), transport.Config{Members: addresses, Handler: h, OnUp: up})
			},
		})
		if err != nil {
			log.Fatal(err)
		}
		replicas = append(replicas, r)
	}
	return replicas
}
