// Package secretfile checks that other users have no access to a file with a private key or with tokens.
package secretfile

import (
	"fmt"
	"os"
	"runtime"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

// Check is like CheckMode for a file that is not open. It accepts a pipe, which cannot be opened twice and keeps no secret.
func Check(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err = f.Stat() // the path may name another file by now
	if err != nil {
		return err
	}
	if err := CheckMode(f, info); err != nil {
		return fmt.Errorf("the file is accessible to other users: %w", err)
	}
	return nil
}

// CheckMode refuses a file that users other than its owner can access. It accepts rights of the file's group if this
// process cannot change the mode, since Kubernetes (fsGroup) and systemd (LoadCredential) provide secrets to unprivileged
// processes that way. On Windows it checks nothing.
func CheckMode(f *os.File, info os.FileInfo) error {
	mode := info.Mode().Perm()
	if mode&0o077 == 0 || runtime.GOOS == "windows" {
		return nil
	}
	remedy := "fix it with: chmod 600 " + quote.Shell(f.Name())
	if f.Chmod(info.Mode()) != nil { // sets the same mode, to learn whether this process may change it
		if mode&0o007 == 0 {
			return nil
		}
		remedy = "set mode 0440 where the file is created or mounted (defaultMode in Kubernetes)"
	}
	return fmt.Errorf("%s has mode %04o; %s", f.Name(), mode, remedy)
}
