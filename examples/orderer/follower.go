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

// turn is how long a follower listens to one member, whatever that member sends. A faulty member can withhold or
// ration blocks, and that looks like an idle cluster or a slow link.
const turn = 5 * time.Second

var errUnproved = errors.New("the member has sent what no quorum has signed")

// A follower is no member, and trusts none. It accepts a block only if a head proves it.
//
// The blocks of a head arrive newest first, and may take many turns. The follower ignores other heads until it has all
// of them. So a faulty member can waste only its own turns, and can make the follower hold only true blocks, each once.
type follower struct {
	accept  func(block) // gets each block once, in order
	members *cert.Members
	again   uint64 // the least recovery generation of a head
	tip     tip    // of the accepted blocks

	head tip     // of the verified head whose blocks are arriving, or else equal to tip
	held []block // the verified blocks of that head, newest first
	next tip     // the newest block that is missing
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
	defer time.AfterFunc(turn, cancel).Stop()

	stream, err := callDeliver(ctx, conn, f.request())
	for err == nil {
		err = f.advance(func() (d delivery, err error) {
			err = stream.RecvMsg(&d)
			return d, err
		})
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (f *follower) request() deliverRequest {
	return deliverRequest{After: f.head.seq, Epoch: f.members.Epoch(), Accepted: f.tip.seq, Missing: f.next.seq}
}

// advance receives a head and the blocks that it adds. After an error, the next call continues with the missing blocks.
func (f *follower) advance(receive func() (delivery, error)) error {
	for f.head == f.tip || f.next.seq > f.tip.seq {
		d, err := receive()
		if err != nil {
			return err
		}
		if err := f.take(d); err != nil {
			return err
		}
	}
	blocks := f.held
	f.held = nil
	if f.next != f.tip {
		f.head = f.tip
		return fmt.Errorf("%w: the head does not extend the accepted blocks", errUnproved)
	}
	for _, b := range slices.Backward(blocks) {
		f.accept(b)
	}
	f.tip = f.head
	return nil
}

// take verifies a delivery, and keeps it if it is the one that the follower needs next.
func (f *follower) take(d delivery) error {
	switch {
	case f.head == f.tip:
		head, members, err := verifyHead(f.members, d)
		if err != nil {
			return fmt.Errorf("%w: %w", errUnproved, err)
		}
		if head.Seq <= f.tip.seq || head.Again() < f.again {
			return fmt.Errorf("%w: the head of block %d is outdated", errUnproved, head.Seq)
		}
		f.members = members
		f.head = tip{head.Seq, head.State}
		f.next = f.head
	case d.Block == nil || d.Block.Seq > f.next.seq: // the follower has no use for it
	case d.Block.tip() != f.next:
		return fmt.Errorf("%w: a block is forged or missing", errUnproved)
	default:
		d.Block.Txs = slices.Clone(d.Block.Txs) // a repeated key in the JSON can leave megabytes of unused capacity
		f.held = append(f.held, *d.Block)
		f.next = tip{d.Block.Seq - 1, d.Block.Prev}
	}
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
