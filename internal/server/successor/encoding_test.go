package successor

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A node.toml can be edited in each encoding that a replica accepts.
func TestEditAcceptsEachEncoding(t *testing.T) {
	const text = "self = 3\nkey = 'key.pem'\n"
	var d Directory
	d.Settings.Key = "key.pem"
	for name, raw := range map[string]string{
		"byte-order mark": "\ufeff" + text,
		"CRLF":            strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16":          "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		edited, err := d.edit([]byte(raw), "a.example.com:7600")

		require.NoError(t, err, name)
		require.Equal(t, "# "+text+"\njoin = \"a.example.com:7600\"\n", string(edited), name)
	}
}
