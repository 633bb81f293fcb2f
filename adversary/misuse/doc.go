// Package misuse holds small applications that each contain one typical bug of replicated state machines, and records
// which of these bugs package adversary finds. The list of undetected bugs in docs/testing.md is generated from it.
// Each wrong line ends in a comment that begins with "fault".
package misuse
