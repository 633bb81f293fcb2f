package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/httpgateway"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/tlsfiles"
)

// gateway is the process of the twothirds HTTP gateway.
type gateway struct {
	process       *harness.Process
	trust         *tls.Config
	members       *cert.Members
	url, adminURL string
}

func startGateway(ctx context.Context, h *host) (*gateway, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(2)
	if err != nil {
		return nil, err
	}
	g := &gateway{trust: h.trust, url: "https://" + addresses[0], adminURL: "http://" + addresses[1]}
	if g.members, err = cert.ReadMembers(h.cluster.Genesis()); err != nil {
		return nil, err
	}
	g.process, err = h.start("gateway", program, gatewayCommand, h.cluster.Genesis(), addresses[0], addresses[1])
	if err != nil {
		return nil, err
	}
	return g, awaitURL(ctx, g.trust, g.url+"/readyz")
}

// serveGateway is the main function of that process. It has the settings of `twothirds http-gateway --bundle`, and
// unlike that command it serves profiles.
func serveGateway(ctx context.Context, args []string) error {
	if len(args) != 3 {
		return errors.New("the gateway needs a genesis.toml, its address and an address for profiles")
	}
	limits.GatherGarbage() // as the command does
	genesis, address, adminAddress := args[0], args[1], args[2]
	secure, err := tlsfiles.Load(certFile, keyFile)
	if err != nil {
		return err
	}
	c, err := twothirds.Dial(genesis, client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	profiles, err := net.Listen("tcp", adminAddress)
	if err != nil {
		return err
	}
	defer profiles.Close()
	go func() { _ = http.Serve(profiles, admin.New(admin.Config{Profiling: true})) }()
	callers, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer callers.Close()
	g, err := httpgateway.New(httpgateway.Config{Client: c, Dir: "gateway"})
	if err != nil {
		return err
	}
	return g.Serve(ctx, callers, secure.Config())
}

func (g *gateway) route(name string, settings gatewayConn) route {
	return route{name, func(context.Context, int) (conn, error) {
		c := settings
		c.webClient = newWebClient(g.trust, g.url)
		return c, nil
	}}
}

type gatewayConn struct {
	webClient
	idempotent bool          // each call has a new Idempotency-Key
	members    *cert.Members // unless it is nil, each page has a proof, which is verified
}

func (c gatewayConn) put(ctx context.Context, e entry) error {
	header := make(http.Header)
	if c.idempotent {
		header.Set("Idempotency-Key", rand.Text())
	}
	answer, err := c.at("/v1/operations").call(ctx, http.MethodPost, header, e)
	if err == nil && string(answer) != `{"text":"+"}`+"\n" {
		return fmt.Errorf("the operation has the result %s", answer)
	}
	return err
}

func (c gatewayConn) scan(ctx context.Context, from, to string) ([]byte, error) {
	if c.members != nil {
		return c.readProved(ctx, []byte(from+to))
	}
	var response struct {
		Text   string
		Base64 []byte
	}
	err := c.at("/v1/queries").post(ctx, []byte(from+to), &response)
	return append(response.Base64, response.Text...), err // one of them is empty
}

func (c gatewayConn) readProved(ctx context.Context, query []byte) ([]byte, error) {
	var challenge [32]byte
	rand.Read(challenge[:])
	var response struct{ Proof []byte }
	if err := c.at(fmt.Sprintf("/v1/queries?challenge=%x", challenge)).post(ctx, query, &response); err != nil {
		return nil, err
	}
	answer, err := cert.VerifyAnswer(c.members, response.Proof, challenge, query)
	if err != nil {
		return nil, err
	}
	return answer.Data()
}
