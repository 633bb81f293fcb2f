// Package lint holds the rules of this house as ordinary Go tests, one file a rule: the file says what the rule is and
// why, checks the tree, and proves on planted code that it would notice.
//
//	imports    each edge between rooms is in a table, with its reason
//	pure       the protocol has no goroutine, channel, lock, clock or I/O
//	driver     the replica and its simulators drive the core through one package
//	processes  one package starts and supervises replica processes
//	order      no map's order reaches an output of the protocol
//	exported   every exported symbol has a doc comment
//	audience   a package comment says if applications do not need the package
//	walltime   time comes from package clock
//	modules    dependencies that must not move by accident
//	size       files and functions that are read at a sitting
//	spec       each rule of docs/protocol/spec.md and docs/protocol/policy.md is cited by code and by a test
//	rule       prints a rule with the code, the tests and the seeded bugs that it has
//	links      links between pages, and pages that code names, lead somewhere
//	manual     lists in the manual agree with the code and with the releases
//	words      what no tracked file may contain
//	wrap       comments wrap at one width
//	generated  generated code is what its generator makes of proto/
//
// A rule applies to every file that git tracks. Three rules have a ratchet: a text file of today's exceptions, one a
// line, with a count and a reason. An exception that grows fails; so does one that is no longer needed, so that the
// file only ever shrinks:
//
//	go test ./internal/dev/lint -shrink
//
// lowers all ratchets to what the tree needs. To add an exception, edit the file and give the reason behind a "#".
package lint
