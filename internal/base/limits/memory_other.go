//go:build !linux

package limits

func readMemoryLimit() int64 { return unlimited }
