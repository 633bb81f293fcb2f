package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// A server is one member: a gRPC service with a block store, and the replica inside it.
type server struct {
	ledger  *ledger
	replica atomic.Pointer[pbft.Replica] // nil until the first start
}

// serve runs the member of a node.toml until ctx ends or the replica fails.
func serve(ctx context.Context, file string, bootstrap bool, logger *slog.Logger) error {
	node, err := twothirds.ReadNode(file)
	if err != nil {
		return err
	}
	if node.Listen == "" || node.Key == nil {
		return fmt.Errorf("%s must set listen and key", file)
	}
	s := new(server)
	if s.ledger, err = openLedger(node.LogDir + ".app"); err != nil { // where "twothirds member successor" expects the state
		return err
	}
	defer s.ledger.Close()

	socket, err := net.Listen("tcp", node.Listen)
	if err != nil {
		return err
	}
	defer socket.Close()
	port := share(socket)

	api := grpc.NewServer(grpc.ForceServerCodec(jsonCodec{}), grpc.WaitForHandlers(true))
	api.RegisterService(&service, s)
	go func() { _ = api.Serve(port.listen(port.grpc)) }() // it ends only when the server stops
	defer api.Stop()

	// The ledger has no state beyond its database, so a restarted replica can use the same one.
	configure := func() (pbft.Config, error) {
		return pbft.Config{
			Application: s.ledger,
			Connect:     tcp.Connect(node.Key.TLSKey(), node.Members, port.listen(port.consensus)),
			Logger:      logger,
			Bootstrap:   bootstrap,
		}, nil
	}
	return twothirds.Run(ctx, file, configure, s.replica.Store)
}
