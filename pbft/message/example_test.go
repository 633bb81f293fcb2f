package message_test

import (
	"crypto/rand"
	"fmt"
	"log"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This example describes a cluster of four replicas in code. To read a genesis.toml, use twothirds.ReadGenesis.
func Example() {
	genesis := message.Genesis{Name: "example", Interval: 128, Level: message.FoundingLevel}
	for id := range message.ReplicaID(4) {
		key, err := crypto.Generate(rand.Reader)
		if err != nil {
			log.Fatal(err)
		}
		genesis.Members = append(genesis.Members, message.Member{ID: id, Key: key.Public(), Power: 1})
	}
	_, members, err := genesis.Cluster()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d members, f = %d, a quorum is %d\n", members.Len(), members.Quorums().F(), members.Quorums().Quorum())
	// Output: 4 members, f = 1, a quorum is 3
}
