package crypto

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/secretfile"
)

const (
	keyFileMode = 0o600
	// keyFileBytesMax bounds the bytes read from a file that may not be a key file. A key takes 119 bytes, and
	// certificates may be in the same file.
	keyFileBytesMax = 64 << 10
	pemType         = "PRIVATE KEY" // PKCS#8, as `openssl genpkey -algorithm ed25519` writes it
)

var (
	// ErrKeyReadable is returned for a key file that users other than its owner have rights to. It is wrapped with the
	// path and a command that corrects the mode.
	ErrKeyReadable = errors.New("crypto: key file is accessible to other users")
	// ErrKeyFile is returned, wrapped with the path and the reason, for a file that holds no Ed25519 key.
	ErrKeyFile = errors.New("crypto: not an Ed25519 key file")
)

// SaveKey writes k to a new file at path as PKCS#8 in PEM, readable by its owner alone. When it returns nil, the file
// is durable. It never overwrites a file, which might hold a key that cannot be recovered: if path exists, the error
// matches fs.ErrExist.
func SaveKey(path string, k *PrivateKey) error {
	if len(k.key) == 0 {
		return ErrNoKey
	}
	der, err := x509.MarshalPKCS8PrivateKey(k.TLSKey())
	if err != nil {
		return fmt.Errorf("crypto: save key: %w", err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der})
	if err := durable.Create(path, text, keyFileMode); err != nil {
		return fmt.Errorf("crypto: save key: %w", err)
	}
	return nil
}

// LoadKey reads a key file written by SaveKey or by another tool in the same format. It accepts the changes that
// editors and shells make to text. It fails with ErrKeyFile unless the file holds exactly one Ed25519 key, and with
// ErrKeyReadable if anyone but the owner has rights to it. Rights of the file's group are accepted if this process
// cannot change them. On Windows modes are not checked.
func LoadKey(path string) (*PrivateKey, error) {
	text, err := readPrivate(path)
	if err != nil {
		return nil, err
	}
	key, err := parseKey(text, path)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	return newPrivateKey(key), nil
}

func readPrivate(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("crypto: load key: %w", err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat() // of the open file, which the path may no longer name
	if err != nil {
		return nil, fmt.Errorf("crypto: load key: %w", err)
	}
	if err := secretfile.CheckMode(f, info); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyReadable, err)
	}
	text, err := io.ReadAll(io.LimitReader(f, keyFileBytesMax+1))
	if err != nil {
		return nil, fmt.Errorf("crypto: load key: %w", err)
	}
	if len(text) > keyFileBytesMax {
		return nil, fmt.Errorf("%w: %s: longer than %d bytes", ErrKeyFile, path, keyFileBytesMax)
	}
	return text, nil
}
