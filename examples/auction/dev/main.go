// Command dev runs the service in the current directory for development: one replica, and an HTTP gateway that also
// serves the directory page. It keeps the data in twothirds-dev, so a second run continues the first.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
)

const dataDir = "twothirds-dev"

func main() {
	address := flag.String("listen", "127.0.0.1:8080", "loopback `address` of the page")
	flag.Parse()
	log.SetFlags(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *address); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("%w; stop this service if it runs already, or else choose a port, as in 'npm start -- -listen 127.0.0.1:8081'", err)
	}
	defer listener.Close()
	scratch, err := os.MkdirTemp("", "twothirds-dev-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	replica, err := replicaCommand(ctx, scratch)
	if err != nil {
		return err
	}
	if err := replica.Start(); err != nil {
		return err
	}
	stopped := make(chan error, 1)
	go func() {
		stopped <- replica.Wait()
		stop()
	}()

	err = serve(ctx, listener)
	stop()
	if failure := <-stopped; failure != nil && !errors.Is(failure, context.Canceled) {
		return fmt.Errorf("the replica has stopped: %w", failure)
	}
	return err
}

// replicaCommand builds the service in scratch, and returns the command that runs it until ctx ends.
func replicaCommand(ctx context.Context, scratch string) (*exec.Cmd, error) {
	fmt.Println("Building the service.")
	program := filepath.Join(scratch, "replica.exe") // Windows needs the extension
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", program, ".").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%sbuild the service: %w", out, err)
	}
	cmd := exec.CommandContext(ctx, program, "--dev="+dataDir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error {
		if cmd.Process.Signal(syscall.SIGTERM) != nil { // Windows has no such signal
			return cmd.Process.Kill()
		}
		return nil
	}
	if _, err := os.Stat(dataDir); !errors.Is(err, fs.ErrNotExist) {
		return cmd, err
	}

	// Each new cluster is another deployment, so it cannot execute the envelopes that a browser has saved for an earlier one.
	initial := filepath.Join(scratch, "initial.txt")
	cmd.Args = append(cmd.Args, "--initial-data", initial)
	return cmd, os.WriteFile(initial, []byte("dev-"+rand.Text()), 0o600)
}
