package crypto_test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
)

// utf16Text encodes a text in UTF-16, as Notepad and PowerShell's > do.
func utf16Text(text string, little bool) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune("\ufeff" + text)) {
		if little {
			b.Write([]byte{byte(u), byte(u >> 8)})
		} else {
			b.Write([]byte{byte(u >> 8), byte(u)})
		}
	}
	return b.String()
}

// pastedForms returns a PEM text in the forms in which people save and paste it.
func pastedForms(text string) map[string]string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return map[string]string{
		"as it was":             text,
		"byte-order mark":       "\ufeff" + text,
		"UTF-16, little-endian": utf16Text(text, true),
		"UTF-16, big-endian":    utf16Text(text, false),
		"CRLF":                  strings.ReplaceAll(text, "\n", "\r\n"),
		"CR":                    strings.ReplaceAll(text, "\n", "\r"),
		"CRLF in UTF-16":        utf16Text(strings.ReplaceAll(text, "\n", "\r\n"), true),
		"out of YAML":           "key: |\n    " + strings.Join(lines, "\n    "),
		"tabs":                  "\t" + strings.Join(lines, "\n\t"),
		"blanks at the end":     strings.Join(lines, "  \n") + "  ",
		"blank lines":           strings.Join(lines, "\n\n"),
		"no line break at last": strings.TrimSpace(text),
		"one line":              strings.Join(lines, " "),
		"one line, no blanks":   strings.Join(lines, ""),
		"\\n":                   strings.Join(lines, `\n`),
		"\\n in quotes":         `"` + strings.Join(lines, `\n`) + `\n",`,
		"\\r\\n":                strings.Join(lines, `\r\n`),
		"\\n, escaped twice":    strings.Join(lines, `\\n`),
		"short lines":           lines[0] + "\n" + lines[1][:20] + "\n" + lines[1][20:] + "\n" + lines[2],
		"quoted in a letter":    "> " + strings.Join(lines, "\n> "),
		"hard spaces":           "\u00a0" + strings.Join(lines, "\u00a0\n\u200b"),
		"words around it":       "# replica 0, made on 3 March\n" + text + "# keep it safe\n",
		"no marks":              lines[1] + "\n",
		"a secret of kubectl":   base64.StdEncoding.EncodeToString([]byte(text)),
	}
}

func load(t *testing.T, content string) (*crypto.PrivateKey, error) {
	path := filepath.Join(t.TempDir(), "key.pem")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return crypto.LoadKey(path)
}

func TestLoadKeyAsPeopleHaveIt(t *testing.T) {
	key := generate(t)
	path := filepath.Join(t.TempDir(), "key.pem")
	require.NoError(t, crypto.SaveKey(path, key))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for name, content := range pastedForms(string(text)) {
		got, err := load(t, content)
		require.NoError(t, err, name)
		require.Equal(t, key, got, name)
	}
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("any")}))
	got, err := load(t, certificate+string(text)+certificate)
	require.NoError(t, err, "among certificates")
	require.Equal(t, key, got)
}

func TestLoadKeyNamesWhatItIsGiven(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	x25519, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	pkcs8 := func(key any) string {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		require.NoError(t, err)
		return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	}
	block := func(label string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: []byte("whatever it holds")}))
	}
	for content, want := range map[string]string{
		block("ENCRYPTED PRIVATE KEY"):                "encrypted key; decrypt it with: openssl pkey",
		block("OPENSSH PRIVATE KEY"):                  "an OpenSSH key; make one with: openssl genpkey -algorithm ed25519",
		utf16Text(block("OPENSSH PRIVATE KEY"), true): "an OpenSSH key",
		block("RSA PRIVATE KEY"):                      "an RSA key; make one with",
		pkcs8(rsaKey):                                 "an RSA key; make one with",
		pkcs8(x25519):                                 "an ECDH key",
		block("EC PRIVATE KEY"):                       "an ECDSA key",
		block("PUBLIC KEY"):                           "a public key",
		block("CERTIFICATE"):                          "a certificate",
		"PuTTY-User-Key-File-3: ssh-ed25519\n":        "a PuTTY key",
		"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 me\n":       "an OpenSSH public key",
		pkcs8(rsaKey)[:500]:                           "cut off",
		"":                                            "no PEM block",
		"genesis = \"../genesis.toml\"\n":             "no PEM block",
	} {
		_, err := load(t, content)
		require.ErrorIs(t, err, crypto.ErrKeyFile, content)
		require.ErrorContains(t, err, want, content)
	}
}

func TestReadPublicAsPeopleHaveIt(t *testing.T) {
	key := generate(t).Public()
	der, err := x509.MarshalPKIXPublicKey(generate(t).TLSKey().Public())
	require.NoError(t, err)
	copy(der[len(der)-len(key):], key[:])
	digits := crypto.FormatPublic(key)
	var colons []string
	for _, b := range key {
		colons = append(colons, hex.EncodeToString([]byte{b}))
	}
	forms := pastedForms(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	maps.Copy(forms, map[string]string{
		"digits": digits, "upper case": strings.ToUpper(digits), "0x": "0x" + digits, "0X": "0X" + strings.ToUpper(digits),
		"blanks around": " " + digits + "\t\r\n", "quotes": `"` + digits + `"`, "digits in UTF-16": utf16Text(digits, true),
		"comments": "# the gateway\n" + digits + " # added 2026\n", "a comment in UTF-16": utf16Text("# cafe\r\n"+digits, true),
		"colons": strings.Join(colons, ":"), "in groups": digits[:32] + " " + digits[32:],
		"openssl pkey -text": "ED25519 Public-Key:\npub:\n    " + strings.Join(colons[:15], ":") + ":\n    " + strings.Join(colons[15:], ":") + "\n",
	})
	for name, text := range forms {
		got, err := crypto.ReadPublic(text)
		require.NoError(t, err, name)
		require.Equal(t, key, got, name)
	}
}

func TestReadPublicRefuses(t *testing.T) {
	digits := crypto.FormatPublic(generate(t).Public())
	ecdhKey, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	x25519, err := x509.MarshalPKIXPublicKey(ecdhKey.Public())
	require.NoError(t, err)
	for text, want := range map[string]string{
		"":                      "0 characters",
		"# " + digits:           "outside of comments",
		digits[1:]:              "63 characters",
		digits + "00":           "66 characters",
		strings.Repeat("0", 64): "small order",
		digits[:63] + "g":       "openssl pkey -pubout",
		string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: x25519})):      "an ECDH key",
		string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: x25519[:20]})): "asn1",
		"-----BEGIN PRIVATE KEY-----\nMC4C\n-----END PRIVATE KEY-----":                 "a private key",
		"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 me":                                          "an OpenSSH public key",
	} {
		key, err := crypto.ReadPublic(text)
		require.ErrorIs(t, err, crypto.ErrPublicKey, text)
		require.ErrorContains(t, err, want, text)
		require.Zero(t, key, text)
	}
}

// A key in base64 counts only if the whole text decodes.
func TestReadPublicRefusesDamagedBase64(t *testing.T) {
	der, err := x509.MarshalPKIXPublicKey(generate(t).TLSKey().Public())
	require.NoError(t, err)
	for _, content := range [][]byte{der, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})} {
		text := base64.StdEncoding.EncodeToString(content)
		_, err = crypto.ReadPublic(text)
		require.NoError(t, err)

		_, err = crypto.ReadPublic(text + "-")

		require.ErrorIs(t, err, crypto.ErrPublicKey)
	}
}

// ReadPublic does not panic, and the keys that it returns are valid for ParsePublic.
func FuzzReadPublic(f *testing.F) {
	key := generate(f).Public()
	f.Add(crypto.FormatPublic(key))
	f.Add("MCowBQYDK2VwAyEAdiKFkRC42zVFGLgn8kunDFHYYQAC6OsUdMUlr0dnhh0=")
	f.Add("-----BEGIN PUBLIC KEY-----\\nMCowBQYDK2VwAyEAdiKFkRC42zVFGLgn8kunDFHYYQAC6OsUdMUlr0dnhh0=\\n-----END PUBLIC KEY-----")
	f.Fuzz(func(t *testing.T, text string) {
		key, err := crypto.ReadPublic(text)
		if err != nil {
			require.ErrorIs(t, err, crypto.ErrPublicKey)
			return
		}
		again, err := crypto.ParsePublic(crypto.FormatPublic(key))
		require.NoError(t, err)
		require.Equal(t, key, again)
		require.False(t, bytes.Equal(key[:], make([]byte, 32)))
	})
}
