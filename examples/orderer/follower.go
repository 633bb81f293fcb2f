package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// turn is how long a follower listens to one member, and how long it waits for a message. A faulty member can withhold
// blocks, and that looks like an idle cluster.
const turn = 5 * time.Second

var errUnproved = errors.New("the member has sent what no quorum has signed")

// A follower is no member, and trusts none. It accepts a block only if a head proves it.
type follower struct {
	accept  func(block) // gets each block once, in order
	members *cert.Members
	again   uint64 // the least recovery generation of a head
	tip     tip    // of the accepted blocks
}

// follow listens to the members in turns, until ctx ends.
func (f *follower) follow(ctx context.Context, addresses []string, logger *slog.Logger) {
	for i := 0; ctx.Err() == nil; i++ {
		address := addresses[i%len(addresses)]
		if err := f.listen(ctx, address); err != nil {
			logger.Warn("cannot follow a member", "address", address, "err", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// listen follows one member for one turn.
func (f *follower) listen(ctx context.Context, address string) error {
	conn, err := dialGRPC(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(turn, cancel)
	defer silence.Stop()

	stream, err := callDeliver(ctx, conn, deliverRequest{After: f.tip.seq, Epoch: f.members.Epoch()})
	for began := time.Now(); err == nil && time.Since(began) < turn; {
		err = f.advance(func() (d delivery, err error) {
			silence.Reset(turn)
			err = stream.RecvMsg(&d)
			return d, err
		})
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// advance receives a head and the blocks that it adds. After an error, the follower is as it was.
func (f *follower) advance(receive func() (delivery, error)) error {
	d, err := receive()
	if err != nil {
		return err
	}
	head, members, err := verifyHead(f.members, d)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnproved, err)
	}
	if head.Seq <= f.tip.seq || head.Again() < f.again {
		return fmt.Errorf("%w: the head of block %d is outdated", errUnproved, head.Seq)
	}

	var blocks []block
	for want := head.State; want != f.tip.hash; want = d.Block.Prev {
		if d, err = receive(); err != nil {
			return err
		}
		if d.Block == nil || d.Block.tip().hash != want {
			return fmt.Errorf("%w: a block is forged or missing", errUnproved)
		}
		blocks = append(blocks, *d.Block)
	}

	for _, b := range slices.Backward(blocks) {
		f.accept(b)
	}
	f.members, f.tip = members, tip{head.Seq, head.State}
	return nil
}

// verifyHead returns the head of a delivery, and the members with which to verify the next one.
func verifyHead(members *cert.Members, d delivery) (*message.CheckpointCert, *cert.Members, error) {
	m, errHead := wire.Decode(d.Head)
	epochs, errEpochs := message.ParseEpochCerts(d.Epochs)
	if err := errors.Join(errHead, errEpochs); err != nil {
		return nil, nil, err
	}
	head, _ := m.(*message.CheckpointCert) // VerifyHead refuses nil
	next, err := members.VerifyHead(head, epochs)
	return head, next, err
}
