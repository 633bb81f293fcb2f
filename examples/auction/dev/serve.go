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
	node, err := awaitReplica(ctx)
	if err != nil {
		return err
	}
	if err := writeSettings(node); err != nil {
		return err
	}
	c, err := twothirds.Dial(node.GenesisFile, client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	gateway, err := httpgateway.New(httpgateway.Config{Client: c, Static: os.DirFS("page")})
	if err != nil {
		return err
	}
	defer gateway.Close()

	server := &http.Server{Handler: gateway, ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	fmt.Printf("\nOpen http://%s in a browser. Ctrl-C stops everything and keeps the data.\n\n", listener.Addr())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// awaitReplica returns the replica's configuration, once that replica has created its files and listens.
func awaitReplica(ctx context.Context) (*twothirds.Node, error) {
	for {
		node, err := twothirds.ReadNode(filepath.Join(dataDir, "replica0", "node.toml"))
		if err == nil && listens(node.Admin) {
			return node, nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func listens(address string) bool {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	return err == nil && conn.Close() == nil
}

func writeSettings(node *twothirds.Node) error {
	genesis, err := os.ReadFile(node.GenesisFile)
	if err != nil {
		return err
	}
	text, err := json.Marshal(settings{Gateways: []string{"/"}, Deployment: strings.TrimSpace(node.Genesis.InitialData), Genesis: string(genesis)})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("page", "settings.json"), text, 0o644)
}
