// Package limitstest lowers the limits of a test's process, on Linux.
package limitstest
