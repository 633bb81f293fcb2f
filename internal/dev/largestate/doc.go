// Package largestate has only tests, which run clusters on package state as real processes, and report what each step
// costs. One takes a cluster through its life with more state than memory; run it with make large-state. The others run
// many deadlines at one instant, and migrate many keys under load.
package largestate
