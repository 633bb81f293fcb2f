// Package performance measures the figures that the manual publishes, and writes them into its pages with their commands,
// the commit and the machine. It has only tests; run it with make performance.
//
// That takes about two hours on a quiet machine. It needs Linux, root, 45 GB of disk, a working tree without changes,
// and a current etcd in the PATH (see benchmarks/compare/README.md).
//
// The output of each command stays in results/performance, so an interrupted measurement goes on where it stopped. Remove that
// directory to begin again at another commit, or one of its subdirectories to repeat one command. The pages change only
// after every command has succeeded without a warning.
package performance
