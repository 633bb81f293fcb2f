package workload

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// take returns the first five lines of an input, or those before an error.
func take(t *testing.T, name, encoding string) (lines []string, err error) {
	s, err := Open(t.Context(), name, encoding, t.Output())
	if err != nil {
		return nil, err
	}
	defer s.Close()
	for err == nil && len(lines) < 5 {
		var line []byte
		if line, err = s.Next(t.Context()); err == nil {
			lines = append(lines, string(line))
		}
	}
	return lines, err
}

func TestFiles(t *testing.T) {
	for _, c := range []struct{ text, encoding, want, err string }{
		{"a 'b'\r\n\n c", "text", "a 'b'| c|a 'b'| c|a 'b'", ""},
		{"000a\nff\n", "hex", "\x00\n|\xff|\x00\n|\xff|\x00\n", ""},
		{"YQ==\n\n?\n", "base64", "a", "line 3: illegal base64"},
		{"\ufeffa\r\n\ufeffb\r\n", "text", "a|b|a|b|a", ""},
		{"\xff\xfe\xe9\x00\r\x00\n\x00b\x00", "text", "é|b|é|b|é", ""},
		{"\xfe\xff\x006\x001\x00\n", "hex", "a|a|a|a|a", ""},
		{" 61\t\n \n", "hex", "a|a|a|a|a", ""},
		{"YQ== \n", "base64", "a|a|a|a|a", ""},
		{"a\x00\n\x00", "text", "", "line 1: not a line of text"},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "text", "", "line 1: not a line of text"},
		{"a\rb\r", "text", "", "line 1: not a line of text"},
		{"\n", "text", "", "no lines"},
		{"a", "json", "", "unknown encoding"},
		{strings.Repeat("a", lineMax+1), "text", "", "line 1 is longer"},
	} {
		path := filepath.Join(t.TempDir(), "ops")
		require.NoError(t, os.WriteFile(path, []byte(c.text), 0o600))
		lines, err := take(t, path, c.encoding)
		require.Equal(t, c.want, strings.Join(lines, "|"))
		if c.err != "" {
			require.ErrorContains(t, err, c.err)
		}
	}
	_, err := Open(t.Context(), "missing", "text", t.Output())
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestPrograms(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs sh")
	}
	lines, err := take(t, "exec:i=0; while echo $i; do i=$((i+1)); done", "text")
	require.NoError(t, err)
	require.Equal(t, strings.Fields("0 1 2 3 4"), lines)

	lines, err = take(t, "exec:echo a; exit 3", "text")
	require.ErrorContains(t, err, "exit status 3")
	require.Equal(t, []string{"a"}, lines)

	silent, err := Open(t.Context(), "exec:echo a; exec sleep 600", "text", t.Output())
	require.NoError(t, err)
	silent.Close()
	_, err = silent.Next(t.Context())
	require.Error(t, err)
}

func TestCommentsAreSentWithOneWarning(t *testing.T) {
	path := t.TempDir() + "/ops"
	require.NoError(t, os.WriteFile(path, []byte("add #1\n\n # one\n \t\n// two\n"), 0o600))
	var warnings strings.Builder
	s, err := Open(t.Context(), path, "text", &warnings)
	require.NoError(t, err)
	defer s.Close()

	for _, want := range []string{"add #1", " # one", " \t", "// two", "add #1"} {
		line, err := s.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, string(line))
	}
	require.Regexp(t, "^.*line 3 looks like a comment.*\n.*line 4 has only white space.*\n$", warnings.String())
}
