// Package flood measures how much throughput remains while one of four validators floods the engine. It consists of
// tests only:
//
//	go test -C abci ./internal/flood -run '^$' -bench Floods -benchtime 1x
//
// The validators run kvstore with memory logs. In the benchmark, each is a process with a quota of its own, so the
// attacker's work takes no processor time from the others. That needs Linux and permission to create a control group.
package flood
