// Package liveheap tests that the memory of a flooded replica stays within the documented bound. It has only tests.
// They flood whole replicas in virtual time, and compare the live heap with the formula that they read from
// docs/memory-bound.md.
//
// The sum of all terms is so large that it would hide most leaks. Each test therefore names the terms that its flood
// can fill, and also checks that the flood has had an effect. The replicas and the attacker share one heap, so no test
// may run in parallel with another.
//
// No test fills the terms Reserve, Backlog, Catch-up, Member frames, Decoder or Undecided. The tests fill only a part of
// Connections, Frames, Execution, Cache, Send queues and Pieces. With TWOTHIRDS_LONG=1 and -v, they print the peaks.
package liveheap
