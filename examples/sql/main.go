// Command sql serves a replicated SQLite database over HTTP. Callers run a fixed list of statements, and a slow SELECT
// delays no write. README.md shows how to run it.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/pbft"
)

const bodyMax = 4 << 10          // a longer body is refused
const timeout = 10 * time.Second // a longer query is interrupted

func main() {
	file := flag.String("config", "node.toml", "the member's node.toml")
	address := flag.String("listen", "127.0.0.1:8080", "the address of the HTTP API, which authenticates nobody")
	bootstrap := flag.Bool("bootstrap", false, "start an added member for the first time")
	flag.Parse()
	socket, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx, socket, *file, *bootstrap); err != nil {
		log.Fatal(err)
	}
}

// serve runs a member and its API until ctx ends or one of them fails.
func serve(ctx context.Context, socket net.Listener, file string, bootstrap bool) error {
	member, err := twothirds.Open(ctx, file, func(dir string) (pbft.Config, error) {
		db, err := openDatabase(dir)
		return pbft.Config{Application: db, Bootstrap: bootstrap}, err
	})
	if err != nil {
		return err
	}
	api := http.NewServeMux()
	api.Handle("POST /write/{name}", handler(socket.Addr(), writes, member.Submit))
	api.Handle("POST /read/{name}", handler(socket.Addr(), reads, member.Read))
	server := &http.Server{Handler: api, ReadTimeout: 2 * timeout, WriteTimeout: 4 * timeout}
	defer server.Close()
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(socket) }()
	select {
	case <-ctx.Done():
	case <-member.Done():
	case err = <-failed:
	}
	return errors.Join(err, member.Close())
}

func handler(listen net.Addr, list map[string]statement, call func(context.Context, []byte) ([]byte, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if err := admin.CheckCaller(listen, req, nil); err != nil { // web pages can reach loopback
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		params, err := io.ReadAll(http.MaxBytesReader(w, req.Body, bodyMax))
		data := append([]byte(req.PathValue("name")+" "), params...)
		if err == nil {
			_, _, err = parse(list, data)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(req.Context(), timeout)
		defer cancel()
		result, err := call(ctx, data)
		_, unknown := errors.AsType[*pbft.UnknownOutcomeError](err)
		switch {
		case unknown: // the write may still be executed
			http.Error(w, err.Error(), http.StatusGatewayTimeout)
		case err != nil: // the call had no effect
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "application/json")
			if bytes.HasPrefix(result, []byte(`{"error"`)) {
				w.WriteHeader(http.StatusUnprocessableEntity)
			}
			_, _ = w.Write(append(result, '\n')) // the caller may have left
		}
	}
}
