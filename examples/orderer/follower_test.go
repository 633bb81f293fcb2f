package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A chain has blocks, and the keys with which to sign a true head of any of them.
type chain struct {
	t       *testing.T
	members *cert.Members
	quorum  []*twothirds.Node
	blocks  []block
}

func newChain(t *testing.T, txs ...string) *chain {
	dir := filepath.Join(t.TempDir(), "net")
	unused := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"}
	require.NoError(t, twothirds.Testnet{Addresses: unused, Interval: 1}.Write(dir))
	members, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	c := &chain{t: t, members: members}
	for i := range 3 {
		node, err := twothirds.ReadNode(filepath.Join(dir, fmt.Sprint("replica", i), "node.toml"))
		require.NoError(t, err)
		c.quorum = append(c.quorum, node)
	}
	var last tip
	for _, tx := range txs {
		b := block{Seq: last.seq + 1, Prev: last.hash, Txs: []string{tx}}
		c.blocks = append(c.blocks, b)
		last = b.tip()
	}
	return c
}

func (c *chain) block(seq message.Seq) delivery { return delivery{Block: new(c.blocks[seq-1])} }

func (c *chain) head(seq message.Seq) delivery {
	vote := message.Checkpoint{Seq: seq, State: c.blocks[seq-1].tip().hash}
	head := &message.CheckpointCert{CheckpointBody: vote.CheckpointBody}
	for i, node := range c.quorum {
		sig, err := node.Key.Sign(vote.AppendSigned(nil, c.members.Cluster()))
		require.NoError(c.t, err)
		head.Votes = append(head.Votes, message.CertVote{Signer: message.ReplicaID(i), Seq: seq, Sig: sig})
	}
	d, err := encodeHead(head, nil)
	require.NoError(c.t, err)
	return d
}

// member serves a mock member, and returns its address.
func (c *chain) member(deliver func(deliverRequest, grpc.ServerStream) error) string {
	sockets, err := loopback.Listen(1)
	require.NoError(c.t, err)
	handle := func(_ any, stream grpc.ServerStream) error {
		var req deliverRequest
		if err := stream.RecvMsg(&req); err != nil {
			return err
		}
		return deliver(req, stream)
	}
	api := grpc.NewServer(grpc.ForceServerCodec(jsonCodec{}), grpc.UnknownServiceHandler(handle), grpc.WaitForHandlers(true))
	go func() { _ = api.Serve(sockets[0]) }()
	c.t.Cleanup(api.Stop)
	return sockets[0].Addr().String()
}

// requireFollowed requires that a new follower gets exactly the chain from some members.
func (c *chain) requireFollowed(addresses ...string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	var accepted []block
	f := follower{members: c.members, accept: func(b block) {
		accepted = append(accepted, b)
		if len(accepted) == len(c.blocks) {
			cancel()
		}
	}}
	f.follow(ctx, addresses, slog.New(slog.NewTextHandler(c.t.Output(), nil)))
	require.Equal(c.t, len(c.blocks), len(accepted), "accepted blocks") //nolint:testifylint // Len would print the blocks
	require.Equal(c.t, c.blocks, accepted)
}

// The first member is never silent, and would need hours. The second is asked only for the blocks that are still missing.
func TestTricklingMemberGetsOneTurn(t *testing.T) {
	longtest.Slow(t)
	c := newChain(t, slices.Repeat([]string{"tx"}, 10_000)...)
	head := c.head(10_000)
	var turns, supplied atomic.Int64
	trickling := c.member(func(_ deliverRequest, stream grpc.ServerStream) error {
		turns.Add(1)
		err := stream.SendMsg(head)
		for seq := message.Seq(10_000); err == nil; seq-- {
			err = stream.SendMsg(c.block(seq))
			time.Sleep(turn / 5)
		}
		return err
	})
	correct := c.member(func(req deliverRequest, stream grpc.ServerStream) (err error) {
		for seq := req.Missing; seq > req.Accepted && err == nil; seq-- {
			supplied.Add(1)
			err = stream.SendMsg(c.block(seq))
		}
		return err
	})

	c.requireFollowed(trickling, correct)

	require.EqualValues(t, 1, turns.Load())
	require.Less(t, supplied.Load(), int64(10_000))
}

// Between the turns of a slow member, a faulty one sends other true heads with their blocks, and a forgery.
func TestOtherHeadsCostNoVerifiedBlock(t *testing.T) {
	c := newChain(t, slices.Repeat([]string{"tx"}, 20)...)
	var accepted []block
	f := follower{members: c.members, accept: func(b block) { accepted = append(accepted, b) }}
	require.Error(t, f.advance(replay([]delivery{c.head(10), c.block(10)})))

	for seq := message.Seq(9); seq > 0; seq-- {
		newer := 20 - seq
		require.Error(t, f.advance(replay([]delivery{c.head(newer), c.block(newer)})))
		require.Error(t, f.advance(replay([]delivery{c.head(1)})))
		require.ErrorIs(t, f.advance(replay([]delivery{forge(c.block(seq))})), errUnproved)
		require.Equal(t, deliverRequest{After: 10, Missing: seq}, f.request())
		require.Len(t, f.held, int(10-seq))

		_ = f.advance(replay([]delivery{c.block(seq)}))
	}

	require.Equal(t, c.blocks[:10], accepted)
	require.Empty(t, f.held)
}

// After a fix of the application, a true head can be that of another chain.
func TestHeadOfAnotherChainIsDropped(t *testing.T) {
	c := newChain(t, "a", "b")
	fixed := *c
	fixed.blocks = newChain(t, "other", "b").blocks
	var accepted []block
	f := follower{members: c.members, accept: func(b block) { accepted = append(accepted, b) }}
	require.NoError(t, f.advance(replay([]delivery{c.head(1), c.block(1)})))

	require.ErrorIs(t, f.advance(replay([]delivery{fixed.head(2), fixed.block(2)})), errUnproved)

	require.NoError(t, f.advance(replay([]delivery{c.head(2), c.block(2)})))
	require.Equal(t, c.blocks, accepted)
}

// JSON with a repeated key decodes to a true block, whose slice has room for all values of the first key.
func TestPaddingIsNotHeld(t *testing.T) {
	c := newChain(t, "a", "b")
	genuine, err := json.Marshal(c.block(2))
	require.NoError(t, err)
	padding := `"Txs":[` + strings.Repeat(`"",`, 1000) + `""],"Txs"`
	var padded delivery
	require.NoError(t, jsonCodec{}.Unmarshal([]byte(strings.Replace(string(genuine), `"Txs"`, padding, 1)), &padded))
	f := follower{members: c.members}

	require.Error(t, f.advance(replay([]delivery{c.head(2), padded})))

	require.Less(t, cap(f.held[0].Txs), 10)
}

// JSON writes a control character as six bytes.
func TestLargestBlockArrives(t *testing.T) {
	longtest.Slow(t)
	c := newChain(t, strings.Repeat("\x01", 2<<20))
	head := c.head(1)
	c.requireFollowed(c.member(func(req deliverRequest, stream grpc.ServerStream) error {
		if req.After == 0 {
			_ = stream.SendMsg(head) // the next message fails too
		}
		return stream.SendMsg(c.block(1))
	}))
}
