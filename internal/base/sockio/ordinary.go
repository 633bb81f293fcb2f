//go:build unix && !(linux && !race && !386 && !s390x)

package sockio

import "syscall"

// The race detector learns from syscall.Read and Write that a write precedes its read. On 386 and s390x, old kernels
// have only one system call for all operations on sockets.

// Read is like syscall.Read for a non-blocking socket.
func Read(fd uintptr, b []byte) (int, error) { return syscall.Read(int(fd), b) }

// Write is like syscall.Write for a non-blocking socket.
func Write(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
