// Package solo finds nondeterminism in an application without a cluster: it runs two instances of the application, and
// reports the first operation or query after which they differ, and why.
//
// Both instances execute the same blocks, under conditions that differ in exactly one respect. For example, one runs a
// day later, or restarts from a snapshot. A correct application behaves identically in both. If the instances differ,
// the steps are reduced to those that the failure needs. The report names the condition as the cause only if replays on
// new instances fail with it, and pass without it.
//
// A report states only what was observed. Its source lines are the declarations of the methods that the experiment
// implicates, and the line of a panic. The application's source is not analyzed.
package solo
