// Package report turns benchmark results into an HTML page. The page shows latency against throughput, throughput
// during each fault, and how costs grow with the number of replicas. It compares the results with the theoretical limit
// (benchmarks.Ceiling), and lists each with its machine, commit and command line.
//
//	results, err := report.Read("results")
//	err = report.Write("report", results)
//
// Each chart holds results of one class, except that of limited links. Each point is the median of all results of one
// load. Results that are unsafe appear only in the tables. The page is one file without scripts or external resources.
// Each chart is also written next to it as SVG and PNG.
package report
