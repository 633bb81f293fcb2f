package httpgateway

import (
	"bufio"
	"bytes"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"
)

// pemBytesMax is how much of a file is searched for a private key, which may follow a chain of certificates.
const pemBytesMax = 32 << 10

// static serves a file. It lists no directories, and hides private keys and names such as .git.
func (x *exchange) static() *problem {
	missing := notFound.with("/v1/openapi.json describes the routes")
	files, name := x.g.cfg.Static, path.Join(".", x.r.URL.Path)
	if files == nil || strings.Contains(x.r.URL.Path, "/.") {
		return missing
	}
	info, err := fs.Stat(files, name)
	if err == nil && info.IsDir() {
		name = path.Join(name, "index.html")
		info, err = fs.Stat(files, name)
	}
	if err != nil || !info.Mode().IsRegular() || !direct(files, name) || !keyless(files, name) {
		return missing
	}
	if p := x.allow(http.MethodGet, http.MethodHead); p != nil {
		return p
	}
	http.FileServerFS(files).ServeHTTP(x.w, x.r)
	return nil
}

// direct reports whether a path is free of symbolic links, which could lead to hidden files.
func direct(files fs.FS, name string) bool {
	for ; name != "."; name = path.Dir(name) {
		if info, err := fs.Lstat(files, name); err != nil || info.Mode()&fs.ModeSymlink != 0 {
			return false
		}
	}
	return true
}

// keyless reports whether a file is readable and has no private key in PEM format near its beginning.
func keyless(files fs.FS, name string) bool {
	f, err := files.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	lines := bufio.NewScanner(io.LimitReader(f, pemBytesMax))
	for lines.Scan() {
		line := bytes.TrimSpace(bytes.Map(printable, lines.Bytes()))
		if bytes.HasPrefix(line, []byte("-----")) && bytes.HasSuffix(line, []byte("PRIVATE KEY-----")) {
			return false
		}
	}
	return lines.Err() == nil
}

// printable drops all but printable ASCII, and so the byte-order marks and zero bytes of UTF-16.
func printable(r rune) rune {
	if r < ' ' || r > '~' {
		return -1
	}
	return r
}
