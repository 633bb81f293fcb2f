package main

import (
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/lab/workload"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const workloadHelp = `--ops and --queries name a file with one operation or query per line. 'exec:COMMAND' reads the output of a
shell command instead, which may be endless. After the last line, the input begins again. For binary data,
encode each line and pass --encoding hex or base64. The input has no comments: only empty lines are skipped.
It is UTF-8, or UTF-16 with a byte-order mark, and its lines end with LF or CRLF.
When the run stops, it kills the shell of 'exec:COMMAND'. The shell's children end when they write to the closed pipe.
`

// workloadFlags say where the operations and queries of a user's application come from.
type workloadFlags struct{ ops, queries, encoding string }

func (w *workloadFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.ops, "ops", "", "`file` with one operation per line, or 'exec:COMMAND' for a command's output")
	f.StringVar(&w.queries, "queries", "", "`file` with one query per line, or 'exec:COMMAND' for a command's output")
	f.StringVar(&w.encoding, "encoding", "text", "encoding of the lines of --ops and --queries: text, hex or base64")
}

// open returns the sources, which the caller must close. A source whose flag is not set is nil.
func (w *workloadFlags) open(cmd *cobra.Command) (ops, queries *workload.Source, err error) {
	if w.ops != "" {
		if ops, err = workload.Open(cmd.Context(), w.ops, w.encoding, cmd.ErrOrStderr()); err != nil {
			return nil, nil, &cli.ExitError{Code: cli.ExitUsage, Text: "--ops: " + err.Error()}
		}
	}
	if w.queries != "" {
		if queries, err = workload.Open(cmd.Context(), w.queries, w.encoding, cmd.ErrOrStderr()); err != nil {
			ops.Close()
			return nil, nil, &cli.ExitError{Code: cli.ExitUsage, Text: "--queries: " + err.Error()}
		}
	}
	return ops, queries, nil
}
