package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/httpgateway"
)

// settings tell the page how to reach the cluster and to verify its proofs.
type settings struct {
	Gateways   []string `json:"gateways"`
	Deployment string   `json:"deployment"`
	Genesis    string   `json:"genesis"`
}

// serve runs the gateway and the page until ctx ends. In production the page needs a server of its own, because a
// gateway that supplies the page can deceive its users.
func serve(ctx context.Context, listener net.Listener) error {
	genesisFile := filepath.Join(dataDir, "genesis.toml")
	if err := writeSettings(genesisFile); err != nil {
		return err
	}
	c, err := twothirds.Dial(genesisFile, client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	gateway, err := httpgateway.New(httpgateway.Config{Client: c, Static: os.DirFS("page")})
	if err != nil {
		return err
	}
	defer gateway.Close()

	server := &http.Server{Handler: uncached(gateway), ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	fmt.Printf("\nOpen http://%s in a browser. Ctrl-C stops everything and keeps the data.\n\n", listener.Addr())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func writeSettings(genesisFile string) error {
	genesis, err := os.ReadFile(genesisFile)
	if err != nil {
		return err
	}
	node, err := twothirds.ReadNode(filepath.Join(dataDir, "replica0", "node.toml"))
	if err != nil {
		return err
	}
	text, err := json.Marshal(settings{Gateways: []string{"/"}, Deployment: strings.TrimSpace(node.Genesis.InitialData), Genesis: string(genesis)})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("page", "settings.json"), text, 0o644)
}

// uncached makes a reload show the page that was built last.
func uncached(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-cache")
		next.ServeHTTP(w, r)
	})
}
