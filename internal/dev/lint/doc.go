// Package lint checks the project's own rules, as ordinary Go tests. Each file states one rule and its reason, checks
// the files that git tracks, and shows on planted code that it would notice a violation.
//
//	layers        a package imports only its own layer and lower ones
//	thirdparty    each third-party module stays in the packages that need it
//	pebble        only programs that import package state download Pebble
//	adapter       the ABCI adapter uses only the public API
//	modules       certain dependencies do not change by accident
//	pure          the protocol has no goroutine, channel, lock, clock or I/O
//	order         the order of a map never reaches an output of the protocol
//	jsonv2        no error of encoding/json/v2 reaches a result or the state
//	walltime      time comes from package clock
//	driver        the replica and its simulators drive the core through one package
//	processes     one package starts and supervises replica processes
//	durable       files are replaced through package durable
//	steps         the header of an if or a switch hides no separate step
//	size          files and functions are short
//	exported      every exported symbol has a doc comment
//	audience      a package comment says first what the package does
//	words         a note about unfinished work has a reference
//	generated     generated code matches proto/
//	spec          code and tests cite each rule of the specification and the policy
//	rule          prints one of those rules with its code, tests and seeded bugs
//	links         links between pages, and pages that code names, resolve
//	manual        lists in the manual agree with the code and with the releases
//	zsh           the commands of the README and the tutorial can be pasted into zsh
//	failuremodes  each documented failure mode has a test and a negative control
//
// The rules size, spec and walltime each have a text file of exceptions, with a count and a reason on each line. The
// test fails if the tree needs more than that count, or less. This command lowers the counts to what the tree needs:
//
//	go test ./internal/dev/lint -shrink
//
// To add an exception, edit the file and give the reason after a "#".
package lint
