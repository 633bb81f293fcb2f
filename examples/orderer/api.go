package main

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file stands in for the code that protoc would generate. The messages are JSON.

type broadcastRequest struct{ Tx string }

type broadcastReply struct{ Block message.Seq }

type deliverRequest struct {
	After             message.Seq   // the follower has a head of this block
	Epoch             message.Epoch // the newest that it knows
	Accepted, Missing message.Seq   // it still lacks the blocks above Accepted, up to Missing
}

// A delivery has a head, or one of the blocks that the last head proves.
type delivery struct {
	Head   []byte `json:",omitempty"`
	Epochs []byte `json:",omitempty"` // if the follower does not know the head's epoch
	Block  *block `json:",omitempty"`
}

// deliveryBytesMax bounds what a follower reads at once. A block has at most 2 MiB, which JSON can make six times as long.
const deliveryBytesMax = 13 << 20

var service = grpc.ServiceDesc{
	ServiceName: "orderer.Orderer",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: "Broadcast",
		Handler: func(s any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var req broadcastRequest
			if err := decode(&req); err != nil {
				return nil, err
			}
			return s.(*server).broadcast(ctx, req)
		},
	}},
	Streams: []grpc.StreamDesc{{
		StreamName:    "Deliver",
		ServerStreams: true,
		Handler: func(s any, stream grpc.ServerStream) error {
			var req deliverRequest
			if err := stream.RecvMsg(&req); err != nil {
				return err
			}
			return s.(*server).deliver(stream.Context(), req, stream.SendMsg)
		},
	}},
}

type jsonCodec struct{}

func (jsonCodec) Name() string                       { return "json" }
func (jsonCodec) Marshal(v any) ([]byte, error)      { return json.Marshal(v) }
func (jsonCodec) Unmarshal(data []byte, v any) error { return json.Unmarshal(data, v) }

func dialGRPC(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient(address,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(jsonCodec{}), grpc.MaxCallRecvMsgSize(deliveryBytesMax)))
}

func callBroadcast(ctx context.Context, conn *grpc.ClientConn, tx string) (message.Seq, error) {
	var reply broadcastReply
	err := conn.Invoke(ctx, "/orderer.Orderer/Broadcast", broadcastRequest{Tx: tx}, &reply)
	return reply.Block, err
}

func callDeliver(ctx context.Context, conn *grpc.ClientConn, req deliverRequest) (grpc.ClientStream, error) {
	stream, err := conn.NewStream(ctx, &service.Streams[0], "/orderer.Orderer/Deliver")
	if err != nil {
		return nil, err
	}
	return stream, stream.SendMsg(req)
}
