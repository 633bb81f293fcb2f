// Package limitstest lowers the resource limits of a test's process, on Linux.
package limitstest
