// Package flood measures how much throughput remains while one of four validators floods the engine. It consists of
// tests only:
//
//	go test -C abci ./internal/flood -run '^$' -bench Floods -benchtime 1x
//
// The validators run kvstore in one process, on the memory transport and memory logs. They share the processors with
// the attacker, so its own work counts as damage.
package flood
