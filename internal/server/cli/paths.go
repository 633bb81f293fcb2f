package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Dash is the path that means a standard stream.
const Dash = "-"

// A command accepts Dash only where its Annotations map the name of a flag, or FirstArg, to one of the two streams.
const (
	FirstArg       = "first argument"
	StandardInput  = "standard input"
	StandardOutput = "standard output"
)

var (
	// pathArgs matches the Use of a command whose arguments are paths.
	pathArgs = regexp.MustCompile(`FILE|DIR|PLAN|TOML`)
	// outputDevices are treated as Dash, so that no report is mixed into the data that goes there.
	outputDevices = []string{"/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"}
)

// CheckPaths returns a PersistentPreRunE that refuses unusable paths in the named flags and in arguments. If data goes
// to standard output, it redirects the command's other output to standard error.
func CheckPaths(pathFlags ...string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return checkPaths(cmd, givenPaths(cmd, args, pathFlags))
	}
}

func checkPaths(cmd *cobra.Command, given []givenPath) error {
	outputs := 0
	for _, p := range given {
		switch {
		case strings.ContainsAny(p.path, "\r\n"):
			return fmt.Errorf("%s: the path %q contains a line break; check the script or variable that it comes from", p.where, p.path)
		case p.stream == StandardOutput && NamesOutput(p.path):
			outputs++
		case p.stream == StandardInput && p.path == Dash:
		case NamesOutput(p.path):
			return fmt.Errorf("%s: %q means a standard stream, which cannot be used here; name a file or directory", p.where, p.path)
		}
	}
	if asJSON, _ := cmd.Flags().GetBool("json"); outputs > 1 || outputs == 1 && asJSON {
		return fmt.Errorf("only one result can go to %s; write the others to files", StandardOutput)
	}
	if outputs == 1 {
		cmd.SetOut(cmd.ErrOrStderr())
	}
	return nil
}

// givenPath is a path on the command line. stream is what Dash means in its place, or "".
type givenPath struct{ where, path, stream string }

func givenPaths(cmd *cobra.Command, args, pathFlags []string) (all []givenPath) {
	if len(args) > 0 && pathArgs.MatchString(cmd.Use) {
		for i, path := range args {
			all = append(all, givenPath{where: fmt.Sprint("argument ", i+1), path: path})
		}
		all[0].stream = cmd.Annotations[FirstArg]
	}
	for _, name := range pathFlags {
		flag := cmd.Flag(name)
		if flag == nil {
			continue
		}
		paths := []string{flag.Value.String()}
		if list, ok := flag.Value.(interface{ GetSlice() []string }); ok {
			paths = list.GetSlice()
		}
		for _, path := range paths {
			all = append(all, givenPath{"--" + name, path, cmd.Annotations[name]})
		}
	}
	return all
}

// NamesOutput reports whether a path that is to be written means standard output.
func NamesOutput(path string) bool { return path == Dash || slices.Contains(outputDevices, path) }
