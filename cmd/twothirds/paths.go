package main

import (
	"io"
	"os"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// pathFlags are the flags that name a file or a directory, in any command.
var pathFlags = strings.Fields("add admin-key agent app app-dir cases client-key config dev dir doc epochs genesis html hunts initial-data jsonl junit key operation-file ops out queries " +
	"query-file regions results setup shiviz static temp-dir tls-cert tls-key tokens")

// pathName returns what messages call a path that may mean the given stream.
func pathName(path, stream string) string {
	if path == cli.Dash {
		return stream
	}
	return path
}

// openInput opens a file, or standard input for dash.
func openInput(path string) (*os.File, error) {
	if path == cli.Dash {
		interrupt.Immediately()
		return os.Stdin, nil
	}
	return os.Open(path)
}

// writeTo creates or replaces a file, or writes to standard output.
func writeTo(path string, write func(io.Writer) error) error {
	if cli.NamesOutput(path) {
		return write(os.Stdout)
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := write(f); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}

// writeFile is like writeTo for data that is in memory.
func writeFile(path string, data []byte) error {
	if cli.NamesOutput(path) {
		_, err := os.Stdout.Write(data)
		return err
	}
	return os.WriteFile(path, data, 0o644)
}
