//go:build unix

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/examples/lockservice/lock"
	"github.com/twothirds-bft/twothirds/fence"
)

// store is a storage server: GET reads its file, and PUT writes it. A real server would also authenticate its callers.
type store struct {
	file  string
	guard *fence.Guard // nil if fencing is disabled
}

// serve runs a storage server until its standard input is closed. It prints its URL as the first line of output.
func serve(file, genesis string, guarded bool) error {
	s := &store{file: file}
	if guarded {
		members, err := cert.ReadMembers(genesis) // with the epochs.toml beside it, so that former members can sign no token
		if err != nil {
			return err
		}
		if s.guard, err = fence.Open(file+".fence", members, lock.Grant("db")); err != nil {
			return err
		}
		defer s.guard.Close()
	}
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Printf("http://%s\n", port.Addr())
	serve := func(w http.ResponseWriter, r *http.Request) {
		if err := admin.CheckCaller(port.Addr(), r, nil); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		s.ServeHTTP(w, r)
	}
	server := &http.Server{Handler: http.HandlerFunc(serve), ReadTimeout: 10 * time.Second}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		_ = server.Close()
	}()
	if err := server.Serve(port); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Read the body before entering the guard, so that a slow client cannot block the others.
	content, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	access := func() (err error) {
		if r.Method == http.MethodPut {
			return os.WriteFile(s.file, content, 0o600)
		}
		content, err = os.ReadFile(s.file)
		return err
	}
	if s.guard == nil {
		err = access()
	} else {
		token, _ := base64.StdEncoding.DecodeString(r.Header.Get("Token")) // the guard rejects a malformed token
		err = s.guard.Do(token, access)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	_, _ = w.Write(content)
}

// refused is the reason for which a storage server rejected a request.
type refused string

func (r refused) Error() string { return string(r) }

// request sends a GET or PUT request with a fencing token to a storage server.
func request(ctx context.Context, method, url string, token []byte, content string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(content))
	if err != nil {
		return "", err
	}
	r.Header.Set("Token", base64.StdEncoding.EncodeToString(token))
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = refused(strings.TrimSpace(string(b)))
	}
	return string(b), err
}
