//go:build !linux

package limits

func readEnforcedLimit() int64 { return unlimited }

func readReclaimLimit() int64 { return unlimited }

func machineMemory() int64 { return assumedMemory }
