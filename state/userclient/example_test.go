package userclient_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/result"
	"github.com/twothirds-bft/twothirds/state/userclient"
)

func Example() {
	c, err := twothirds.Dial("net/genesis.toml", client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	key, err := crypto.LoadKey("alice.key")
	if err != nil {
		log.Fatal(err)
	}
	alice := userclient.New(c, "auction.example.com", key)

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	lot, err := alice.Do(ctx, []byte(`{"title": "vase"}`))
	if unknown, ok := errors.AsType[*userclient.UnknownOutcomeError](err); ok {
		fmt.Println("still waiting for the cluster")
		lot, err = alice.Resolve(context.Background(), unknown.Envelope)
	}

	switch {
	case err == nil:
		fmt.Printf("the vase is lot %s\n", lot)
	case errors.As(err, new(result.Error)):
		fmt.Println("the offer was refused:", err)
	default:
		fmt.Println(err)
	}
}
