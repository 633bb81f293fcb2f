package pbft_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log"
	"log/slog"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	memnet "github.com/twothirds-bft/twothirds/transport/memory"
)

// tickets is an application that answers each operation with the next number.
type tickets struct{ last uint64 }

func (t *tickets) Execute(b *pbft.Block) (results [][]byte) {
	for range b.Ops {
		t.last++
		results = append(results, fmt.Appendf(nil, "ticket %d", t.last))
	}
	return results
}

func (t *tickets) Digest() pbft.Digest { return sha256.Sum256(fmt.Append(nil, t.last)) }

// This example runs four replicas in one process, with logs and links in memory. It submits an operation at one replica
// and follows the results at another. To start a replica from configuration files, use twothirds.Open.
func Example() {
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
	defer func() {
		for _, r := range replicas {
			_ = r.Close()
		}
	}()
	for i, key := range keys {
		r, err := pbft.Start(pbft.Config{
			Genesis: genesis, Self: message.ReplicaID(i), Key: key,
			Application: &tickets{},
			Log:         memlog.New(),
			Bootstrap:   true, // the log is new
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

	ctx := context.Background()
	executed := replicas[3].Results(ctx)
	result, err := replicas[0].Submit(ctx, []byte("next"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("replica 0 returned %q\n", result)
	for block, err := range executed {
		if err != nil {
			log.Fatal(err)
		}
		if len(block.Ops) > 0 {
			fmt.Printf("replica 3 executed %q with the result %q\n", block.Ops[0].Data, block.Results[0])
			break
		}
	}
	// Output:
	// replica 0 returned "ticket 1"
	// replica 3 executed "next" with the result "ticket 1"
}
