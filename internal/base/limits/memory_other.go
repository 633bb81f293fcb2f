//go:build !linux

package limits

func readMemoryLimit() int64 { return unlimited }

func machineMemory() int64 { return assumedMemory }
