package main

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	benchreport "github.com/twothirds-bft/twothirds/benchmarks/report"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func reportCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "report DIR...",
		Short: "Turn benchmark results into an HTML page with charts",
		Long: `Read every result.json in or below the given directories, as written by 'twothirds bench --out' or
'benchmarks/compare --out', and write one self-contained HTML page. The page shows latency against throughput,
throughput during each fault, costs by number of replicas, a comparison with the theoretical limit, and a
table of all results. Each chart is also saved as SVG and PNG.

Results that failed the safety check are listed at the top of the page and excluded from the charts.

Exit status: 0 on success, 1 if a file is not a valid result or cannot be written, 2 for a usage error.`,
		Example: `  twothirds bench --outstanding 1,8,64,256 --out results
  twothirds bench --replicas 4,7,10 --link memory --log memory --out results
  twothirds report results --out report`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := writeReport(cmd.OutOrStdout(), args, out); err != nil {
				return &cli.ExitError{Code: cli.ExitFailed, Text: err.Error()}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "report", "`directory` for the page and its charts")
	return cmd
}

func writeReport(w io.Writer, dirs []string, out string) error {
	results, err := benchreport.Read(dirs...)
	if err != nil {
		return err
	}
	if err := benchreport.Write(out, results); err != nil {
		return err
	}
	unsafe := 0
	for _, r := range results {
		if r.Unsafe != "" {
			unsafe++
		}
	}
	_, err = fmt.Fprintf(w, "%s: %d results, %d unsafe\n", filepath.Join(out, benchreport.PageFile), len(results), unsafe)
	return err
}
