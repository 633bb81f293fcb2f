// Package sockio reads and writes sockets without waiting, and on Linux without waking the monitor thread of Go's scheduler.
//
// That thread sleeps while the process is idle. Each ordinary system call wakes it, and it then polls every 20 µs, which
// costs a process that handles one message at a time about a tenth of its work. A raw system call does not tell the
// scheduler. It must never block, because the next garbage collection would wait for it with all goroutines stopped.
//
// A sleeping monitor preempts nobody until the next timer is due, so a long computation could keep other goroutines from
// running. Raw calls are therefore made only while a short timer of this package is running.
package sockio
