// Package wire encodes and decodes the protocol's messages. [Append] turns a message into a frame, [Decode] a frame
// into a message. The schema is in proto/twothirds/v1, and generated code does the encoding.
//
// A frame is one byte, the message's kind, followed by the message in protobuf encoding. Signatures do not cover the
// frame, but the fixed-width encoding of package message (spec D3).
//
// # One encoding per message
//
// Protobuf readers accept many encodings of one value: unknown and repeated fields, any order, padded varints, explicit
// default values. Here each message has exactly one encoding. Decode accepts a frame only if Append would return the
// same bytes for the result, so two frames are equal exactly if their messages are. This package does not check whether
// a message is valid; package message does.
//
// # Limits
//
// A frame has at most [FrameMax] bytes, and its lists have at most [MembersMax], [LinksMax] or [BlocksMax] elements.
// The numbers and lengths of elements are checked before anything is allocated, so Decode never allocates more than
// about eight times the frame's length (spec D1).
//
// # Memory
//
// A slice keeps its whole frame in memory, but a replica's limits count only the requests and blocks that it keeps. So
// Decode copies the payloads of a BLOCKS message, and the requests of a frame that has several. The caller may keep any
// request or payload, and holds little more than its length (spec D1).
//
// A body, a piece, a part of a snapshot and a single request fill their frame, and refer to it ([Retains]). So do the
// lists of queries, answers, replies and events: a caller that keeps only some elements must copy them. Everything else
// is copied out of the frame.
//
// All functions are safe for concurrent use.
package wire

//go:generate go run -C ../../tools ./cmd/genproto
