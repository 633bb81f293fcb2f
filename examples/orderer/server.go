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
	member *twothirds.Member
	ledger atomic.Pointer[ledger] // the newest; the member closes it for a restart, and its reads then fail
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
	socket, err := net.Listen("tcp", node.Listen)
	if err != nil {
		return err
	}
	defer socket.Close()
	port := share(socket)

	s := new(server)
	s.member, err = twothirds.Open(ctx, file, func(dir string) (pbft.Config, error) {
		l, err := openLedger(dir)
		if err != nil {
			return pbft.Config{}, err
		}
		s.ledger.Store(l) // a ledger verifies its own snapshots, so this is never a scratch copy
		return pbft.Config{
			Application: l,
			Connect:     tcp.Connect(node.Key.TLSKey(), node.Members, port.listen(port.consensus)),
			Logger:      logger,
			Bootstrap:   bootstrap,
		}, nil
	})
	if err != nil {
		return err
	}

	api := grpc.NewServer(grpc.ForceServerCodec(jsonCodec{}), grpc.WaitForHandlers(true))
	api.RegisterService(&service, s)
	go func() { _ = api.Serve(port.listen(port.grpc)) }() // it ends only when the server stops
	defer api.Stop()

	select {
	case <-ctx.Done():
	case <-s.member.Done():
	}
	return s.member.Close()
}
