// Package emu lets a scripted test drive one replica, message by message. The replica's turns and the execution of its
// blocks are real, and the test acts as the other members, the network, the disk and the clock. It is the quickest way
// to try out an attack.
//
//	d := emu.New(t, emu.Config{N: 4, Self: 1})
//	v := d.View(0)
//	a := v.Block(d.Root(), "a")     // a block of one request, on top of genesis
//	v.Propose(a)                    // from the primary: header, body, and its PREPARE
//	v.RequirePrepare(a.Point)       // the replica voted
//	v.Prepare(a.Point, 2)           // so does member 2
//	v.RequireCommit(a.Point)
//	v.Commit(a.Point, 0, 2)
//	d.RequireDecided(a.Point)
//
// A View sends the messages of the other members in one view: it proposes, votes, suspects and changes views as correct
// members do. To misbehave, send any message with Deliver, or any frame with Raw. All messages pass through the wire
// format and the validator (message.Door), as in a real process, and delivering a message that would be dropped returns
// an error. Sign signs as any other member. The replica's own signature is available only for messages that it has
// sent.
//
// Methods that begin with Require check that the replica has sent a message or reached a state. They remove the message
// from the list of sent ones. On failure they end the test with what the replica did send, and its state. After each
// input the replica runs until it is idle; its disk syncs and its application executes at once, except after HoldDisk
// or HoldApplication. Time passes only in Advance and Tick. Nothing is random.
//
// The replica follows docs/protocol/spec.md. Its application keeps a hash of the executed blocks.
package emu
