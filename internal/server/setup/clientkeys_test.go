package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

// The first test vector of RFC 8032.
const (
	vectorPublic  = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
	vectorPEM     = "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=\n-----END PUBLIC KEY-----"
	vectorPrivate = "-----BEGIN PRIVATE KEY----- MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g -----END PRIVATE KEY-----"
)

func keyFileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestCommentedOutKeyAdmitsNobody(t *testing.T) {
	for _, text := range []string{
		"# " + vectorPublic, "\ufeff# revoked\r\n#" + vectorPublic + "\r\n", "# " + vectorPrivate,
		"#" + vectorPEM, "# " + strings.ReplaceAll(vectorPEM, "\n", "\n# "),
	} {
		path := keyFileWith(t, text)
		require.NoError(t, addKeyFile(nil, path), text)
		for _, says := range []NodeFile{{ClientKeys: []string{text}}, {ClientKeysDir: configfile.Path(filepath.Dir(path))}} {
			keys := readClientKeys(&says, nil)
			require.NotNil(t, keys, "nil would admit any key")
			require.Empty(t, keys, text)
		}
	}
	for _, text := range []string{"", "# cut off\n" + vectorPublic[1:], "# gateway\r" + vectorPublic, "#\n" + vectorPEM, `# gateway\n` + vectorPublic} {
		require.False(t, commentedOut(text), text)
	}
}

// A shell joins the lines of an unquoted variable. Release 0.3 started with such a file.
func TestOwnKeyOnTheLineOfAComment(t *testing.T) {
	key, err := crypto.LoadKey(keyFileWith(t, "# replica 0 "+vectorPrivate))
	require.NoError(t, err)
	require.Equal(t, vectorPublic, crypto.FormatPublic(key.Public()))
}
