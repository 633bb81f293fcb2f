//go:build needed

// Command embedded is a server that does not call twothirds.Main, and needs a build tag. Its arguments are a mode and a
// node.toml. It accepts no flags.
package main

import (
	"context"
	"encoding/binary"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/pbft"
)

type tally struct{ digest pbft.Digest }

func (t *tally) Digest() pbft.Digest { return t.digest }

func (t *tally) Execute(b *pbft.Block) [][]byte {
	count := binary.BigEndian.Uint64(t.digest[:]) + uint64(len(b.Ops))
	binary.BigEndian.PutUint64(t.digest[:], count)
	return make([][]byte, len(b.Ops))
}

func configure() (pbft.Config, error) { return pbft.Config{Application: new(tally)}, nil }

func serve(ctx context.Context, mode, file string) error {
	if mode == "no-environment" {
		os.Clearenv()
	}
	if mode != "open" {
		return twothirds.Run(ctx, file, configure, nil)
	}
	m, err := twothirds.Open(ctx, file, func(string) (pbft.Config, error) { return configure() })
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-m.Done():
	}
	return m.Close()
}

func main() {
	if len(os.Args) != 3 {
		log.Fatalf("unexpected arguments %q", os.Args[1:])
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := serve(ctx, os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
