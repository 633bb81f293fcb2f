package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// currentMinor is the oldest version 3.x of etcd that is measured without a warning.
const currentMinor = 6

// httpFlag gives HTTP a port of its own. etcd advises that for production, because gRPC otherwise passes through Go's
// HTTP server.
const httpFlag = "--listen-client-http-urls"

// etcdProgram is an installed etcd server. The zero value stands for none.
type etcdProgram struct {
	path, version string
	old           bool
	hasHTTPFlag   bool
}

func findEtcd(ctx context.Context, name string) (p etcdProgram, err error) {
	if name == "" {
		return p, nil
	}
	if p.path, err = exec.LookPath(name); err != nil {
		return p, fmt.Errorf("%w; install etcd as benchmarks/compare/README.md describes, or name it with --etcd", err)
	}
	if p.path, err = filepath.Abs(p.path); err != nil {
		return p, err
	}
	version, err := harness.Execute(exec.CommandContext(ctx, p.path, "--version"))
	if err != nil {
		return p, err
	}
	if err := p.readVersion(string(version)); err != nil {
		return p, err
	}
	help, err := harness.Execute(exec.CommandContext(ctx, p.path, "--help"))
	p.hasHTTPFlag = bytes.Contains(help, []byte(httpFlag))
	return p, err
}

func (p *etcdProgram) readVersion(output string) error {
	_, rest, _ := strings.Cut(output, "etcd Version: ")
	p.version, _, _ = strings.Cut(rest, "\n")
	var major, minor int
	if _, err := fmt.Sscanf(p.version, "%d.%d", &major, &minor); err != nil {
		return fmt.Errorf("%s is not an etcd server: --version prints %.60q", p.path, output)
	}
	p.old = major < 3 || major == 3 && minor < currentMinor
	return nil
}

// warning returns a line if the program is old, and otherwise nothing.
func (p *etcdProgram) warning() string {
	if !p.old {
		return ""
	}
	return fmt.Sprintf("warning: etcd %s is old, so its figures may be too low; use 3.%d or later (benchmarks/compare/README.md)\n", p.version, currentMinor)
}

// args returns the flags of one member. ../README.md gives the reasons for them.
func (p *etcdProgram) args(m *member, all []*member) []string {
	var peers []string
	for _, peer := range all {
		peers = append(peers, peer.name+"="+peer.peerURL)
	}
	args := []string{
		"--name", m.name, "--data-dir", m.name, "--initial-cluster", strings.Join(peers, ","),
		"--listen-peer-urls", m.peerURL, "--initial-advertise-peer-urls", m.peerURL,
		"--listen-client-urls", m.grpcURL, "--advertise-client-urls", m.grpcURL,
		"--cert-file", certFile, "--key-file", keyFile,
		"--peer-cert-file", certFile, "--peer-key-file", keyFile, "--peer-trusted-ca-file", certFile, "--peer-client-cert-auth",
		"--quota-backend-bytes", fmt.Sprint(int64(8 << 30)),
		"--logger", "zap", "--log-level", "error",
	}
	if p.hasHTTPFlag {
		args = append(args, httpFlag, m.httpURL)
	}
	return args
}
