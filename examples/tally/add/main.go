// Command add counts a name, by default "visits", and prints its count.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
)

func main() {
	genesis := flag.String("genesis", defaultGenesis(), "`file` that lists the cluster's members")
	keyFile := flag.String("key", "", "`file` with a private key that the replicas admit; on loopback they admit any")
	flag.Parse()
	name := cmp.Or(flag.Arg(0), "visits")

	var cfg client.Config
	if *keyFile != "" {
		key, err := crypto.LoadKey(*keyFile)
		if err != nil {
			log.Fatal(err)
		}
		cfg.Key = key
	}
	c, err := twothirds.Dial(*genesis, cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	count, err := result.Decode(c.Do(ctx, []byte(name))) // c.Read would call query, and needs no Decode
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", count)
}

// defaultGenesis prefers the cluster of `twothirds testnet --out net` to the replica of --dev.
func defaultGenesis() string {
	if _, err := os.Stat("net/genesis.toml"); err == nil {
		return "net/genesis.toml"
	}
	return "twothirds-dev/genesis.toml"
}
