// Package budget has the regression tests for the cost of a request in signatures, syncs, bytes, messages, iterations
// of the loop and allocations. These figures do not depend on timing.
//
// The budgets are in testdata, one line for each workload and measure. A test fails if a figure is above its budget. It
// also fails if the figure is below, so that the improvement becomes the new budget. The command
//
//	go test ./benchmarks/budget -run Budget -rewrite
//
// lowers budgets and never raises them. To raise one, edit the file by hand, so that a reviewer sees it.
//
// Most figures come from the simulated cluster of package virtual, and are the same for a seed on every machine. The
// syncs, signatures, encodings and allocations of package pbft itself are measured on a real cluster. These depend on
// the scheduling of goroutines, so their budgets are upper bounds, each with a documented margin.
package budget
