package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/transport"
)

// keyFileMax bounds a file in client_keys_dir, in bytes.
const keyFileMax = 16 << 10

// readClientKeys returns the keys of client_keys and client_keys_dir, or nil if the file has neither. An empty list
// allows no client. It reports faults to about.
func readClientKeys(says *NodeFile, about *configfile.TOML) map[transport.Peer]bool {
	if says.ClientKeys == nil && says.ClientKeysDir == "" {
		if about.Has("client_keys_dir") {
			about.Wrong("client_keys_dir", "client_keys_dir is empty: name a directory, or remove the line")
		}
		return nil
	}
	keys := readKeyList("client_keys", says.ClientKeys, about)
	if says.ClientKeysDir == "" {
		return keys
	}
	entries, err := os.ReadDir(string(says.ClientKeysDir))
	if err != nil {
		about.Wrong("client_keys_dir", "client_keys_dir: %v", err)
	}
	for _, e := range entries {
		path := filepath.Join(string(says.ClientKeysDir), e.Name())
		if strings.HasPrefix(e.Name(), ".") { // editors and Kubernetes keep their own files under such names
			continue
		}
		if err := addKeyFile(keys, path); err != nil {
			about.Wrong("client_keys_dir", "client_keys_dir: %s: %v", path, err)
		}
	}
	return keys
}

// readKeyList returns the public keys of the setting with the given name.
func readKeyList(name string, list []string, about *configfile.TOML) map[transport.Peer]bool {
	keys := make(map[transport.Peer]bool)
	for i, text := range list {
		if commentedOut(text) {
			continue
		}
		key, err := crypto.ReadPublic(text)
		if err != nil {
			about.Wrong(name, "%s, entry %d: %v", name, i+1, err)
		}
		keys[key] = true
	}
	return keys
}

// addKeyFile adds the key in a file. It ignores a directory, and a key that is commented out.
func addKeyFile(keys map[transport.Peer]bool, path string) error {
	if info, err := os.Stat(path); err != nil || info.IsDir() {
		return err
	}
	text, err := readKeyText(path)
	if err != nil || commentedOut(text) {
		return err
	}
	key, err := publicKeyIn(path, text)
	if err == nil {
		keys[key] = true
	}
	return err
}

// ReadPublicKey returns the public key of a file that holds a public key or a private one.
func ReadPublicKey(path string) (key crypto.PublicKey, err error) {
	text, err := readKeyText(path)
	if err != nil {
		return key, err
	}
	return publicKeyIn(path, text)
}

func readKeyText(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || info.Size() > keyFileMax {
		return "", fmt.Errorf("expected a regular file of at most %d bytes with one key", keyFileMax)
	}
	text, err := os.ReadFile(path)
	return strings.ReplaceAll(string(text), "\x00", ""), err // UTF-16 has zero bytes
}

func publicKeyIn(path, text string) (key crypto.PublicKey, err error) {
	if !strings.Contains(text, "PRIVATE KEY-----") {
		return crypto.ReadPublic(text)
	}
	private, err := crypto.LoadKey(path)
	if err != nil {
		return key, err
	}
	return private.Public(), nil
}

var onlyComments = regexp.MustCompile(`^(\W*#[^\r\n]*)+\W*$`)

// commentedOut reports whether a text has only comments, or a public key that a comment hides. Such an entry admits
// nobody. It is no fault, because a failed reload would keep the key admitted, and release 0.3 started with it.
func commentedOut(text string) bool {
	if _, err := crypto.ReadPublic(text); err == nil {
		return false
	}
	_, err := crypto.ReadPublic(strings.ReplaceAll(text, "#", ""))
	return err == nil || onlyComments.MatchString(strings.ReplaceAll(text, `\n`, "\n"))
}
