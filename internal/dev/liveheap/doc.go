// Package liveheap tests that the memory of a flooded replica stays within the documented bound. It has only tests.
// They flood whole replicas in virtual time, and compare the live heap with the formula that they read from
// docs/memory.md.
//
// The sum of all terms is so large that it would hide most leaks. Each test therefore names the terms that its flood
// can fill, and also checks that the flood has had an effect. The replicas and the attacker share one heap, so no test
// may run in parallel with another.
package liveheap
