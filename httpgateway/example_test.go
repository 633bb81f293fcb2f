package httpgateway_test

import (
	"context"
	"log"
	"net"
	"os"
	"os/signal"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/httpgateway"
)

func Example() {
	c, err := twothirds.Dial("net/genesis.toml", client.Config{Unbundled: true})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	g, err := httpgateway.New(httpgateway.Config{Client: c})
	if err != nil {
		log.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:7380")
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := g.Serve(ctx, l, nil); err != nil {
		log.Print(err)
	}
}
