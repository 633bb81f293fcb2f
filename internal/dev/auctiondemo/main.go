// Command auctiondemo runs examples/auction on loopback, with four replicas, two gateways and a server for its web page.
// `make auction` builds that page and runs this command in the root of the repository.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

const (
	replicas = 4
	gateways = 2
)

func main() {
	page := flag.String("page", "examples/auction/page", "directory of the built page")
	flag.Parse()
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *page); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, page string) (err error) {
	dir, err := os.MkdirTemp("", "twothirds-auction-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	fmt.Println("Building and starting the replicas and the gateways.")
	if _, err := harness.Execute(exec.CommandContext(ctx, "go", "build", "-o", dir, "./cmd/twothirds", "./examples/auction")); err != nil {
		return err
	}

	// Each run is a new deployment, so that it cannot execute the envelopes that a browser has saved in an earlier one.
	d := &demo{dir: dir, deployment: "auction-" + rand.Text()}
	d.cluster, err = harness.Open(ctx, harness.Config{
		Program: filepath.Join(dir, "auction"), Args: []string{"--config", "{config}"}, Replicas: replicas, InitialData: d.deployment,
		Exited: func(id int, why error) { log.Printf("Replica %d has stopped: %v", id, why) },
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()
	for id := range replicas {
		if err := d.cluster.Start(id); err != nil {
			return err
		}
	}
	return d.serve(ctx, page)
}

type demo struct {
	dir        string // has the programs, and the gateways' keys and output
	deployment string
	cluster    *harness.Cluster
	gateways   []*harness.Process
}

// serve starts the gateways, and serves the page until ctx ends. The page has its own server, so that it can be
// reloaded after the loss of either gateway.
func (d *demo) serve(ctx context.Context, page string) error {
	genesis, err := os.ReadFile(d.cluster.Genesis())
	if err != nil {
		return err
	}
	ports, err := loopback.Listen(1 + gateways)
	if err != nil {
		return err
	}
	defer ports.Close()
	ports[1:].Close()
	origin := "http://" + ports[0].Addr().String()
	s := settings{Deployment: d.deployment, Genesis: string(genesis)}
	for _, port := range ports[1:] {
		if err := d.startGateway(port.Addr().String(), origin); err != nil {
			return err
		}
		s.Gateways = append(s.Gateways, "http://"+port.Addr().String())
	}

	fmt.Printf("\nOpen %s in a browser. Ctrl-C stops everything and removes the data.\n", origin)
	server := &http.Server{Handler: site(os.DirFS(page), s), ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.Serve(ports[0]); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (d *demo) startGateway(address, origin string) error {
	program := filepath.Join(d.dir, "twothirds")
	name := filepath.Join(d.dir, fmt.Sprint("gateway", len(d.gateways)))
	if _, err := harness.Execute(exec.Command(program, "key", "--out", name+".pem")); err != nil {
		return err
	}
	cmd := exec.Command(program, "http-gateway", "--genesis", d.cluster.Genesis(), "--key", name+".pem", "--listen", address, "--allow-origin", origin)
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{
		Output: name + ".out",
		Exited: func(why error) { log.Printf("The gateway at %s has stopped: %v", address, why) },
	})
	if err != nil {
		return err
	}
	d.gateways = append(d.gateways, p)
	fmt.Printf("The gateway at http://%s is process %d.\n", address, p.Pid())
	return nil
}

func (d *demo) close() (err error) {
	for _, p := range d.gateways {
		err = errors.Join(err, p.Kill())
	}
	return errors.Join(err, d.cluster.Close(false))
}
