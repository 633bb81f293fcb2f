package configfile_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// The string has a letter whose UTF-16 contains the byte of a carriage return.
const severalLines = "# a comment\nname = \"\"\"\nfirst \u010d\nsecond\\r\\n\n\"\"\"\n"

func TestStringOfSeveralLinesIsTheSameOnAllSystems(t *testing.T) {
	windows := strings.ReplaceAll(severalLines, "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	require.NoError(t, err)

	for _, text := range []string{severalLines, windows, utf16} {
		s, err := read(text)
		require.NoError(t, err)
		require.Equal(t, "first \u010d\nsecond\r\n\n", s.Name)
	}
	_, err = read(utf16[:len(utf16)-1])
	require.ErrorContains(t, err, "truncated")
}

func TestPrintedCommandConvertsAFile(t *testing.T) {
	want, err := read(severalLines)
	require.NoError(t, err)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(severalLines)
	require.NoError(t, err)

	for _, text := range []string{utf16, strings.ReplaceAll(severalLines, "\n", "\r")} {
		_, err := read(text)
		require.Error(t, err)
		command := regexp.MustCompile(`with: ((\w+) .*) <OLD >NEW`).FindStringSubmatch(err.Error())
		require.NotNil(t, command, err)
		if _, err := exec.LookPath(command[2]); err != nil {
			t.Skip(err)
		}
		convert := exec.Command("sh", "-c", command[1])
		convert.Stdin = strings.NewReader(text)
		converted, err := convert.Output()
		require.NoError(t, err)

		got, err := read(string(converted))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestOpenLimitsTheSize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, make([]byte, configfile.Small), 0o600))
	b, err := configfile.Open(path, configfile.Small)
	require.NoError(t, err)
	require.Len(t, b, configfile.Small)

	require.NoError(t, os.Truncate(path, configfile.Small+1))
	_, err = configfile.Open(path, configfile.Small)
	require.ErrorContains(t, err, "larger than the limit of 4 MiB")
}
