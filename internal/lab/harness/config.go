// Package harness starts and supervises replica processes for tests and benchmarks, locally or over ssh, and injects
// faults into them. No other package supervises them.
//
// A Process is one supervised child. An agent does everything for one replica on its host. A Cluster calls the agents,
// which run in this process or at the other end of an ssh connection (ADR 065).
package harness

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// Place says where the replicas run. The zero value is this machine's loopback.
type Place struct {
	Namespaces bool // each replica gets a network namespace on this machine

	// Hosts are destinations for ssh, which get the replicas in turn. DESTINATION=ADDRESS also gives the address at
	// which replicas and clients reach a host. The default is the address that the ssh connection arrived at.
	Hosts []string
	SSH   []string // the ssh command and its options; default: ssh
	Agent string   // a twothirds binary for the hosts' platform; default: this program

	Dir string // the parent of the run's directory on each host; default: its temporary directory
}

// Validate reports what is wrong with a place, without connecting to it.
func (p Place) Validate() error {
	switch {
	case p.Namespaces && len(p.Hosts) > 0:
		return errors.New("choose either network namespaces or ssh hosts")
	case len(p.Hosts) == 0 && (len(p.SSH) > 0 || p.Agent != ""):
		return errors.New("an ssh command or an agent needs a list of hosts")
	case strings.ContainsAny(p.Dir, "\r\n\x00"):
		return fmt.Errorf("the directory %q contains a control character", p.Dir)
	}
	if _, err := os.Stat(p.Agent); p.Agent != "" && err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	for _, h := range p.Hosts {
		if !hostPattern.MatchString(h) {
			return fmt.Errorf("host %q: expected [USER@]HOST or [USER@]HOST=ADDRESS", h)
		}
	}
	return nil
}

// Config describes a cluster.
type Config struct {
	Place Place

	// Program is an executable or the directory of a Go main package, which is built with the adversary. The default is
	// this program. It is copied to ssh hosts, and runs in the replica's directory.
	Program string
	// In Args and Env, {id} is the replica's id, {dir} its directory, {config} its node.toml, and {out} a directory on
	// its host that disk faults do not touch. The default Args are node --config {config}.
	Args, Env []string

	VaryLocale  bool   // the replicas have different time zones and locales
	InitialData string // of the genesis

	// The Spares follow the Replicas, and wait for Replace. In the network, the clients' end follows both.
	Replicas, Spares int

	Testnet func(*setup.Testnet)   // adjusts the settings, but not the directory or the addresses
	Prepare func(dir string) error // edits or adds files in each dir/replicaN before they go to the hosts

	Needs   Capability         // the faults that will be injected; Open refuses what the place or program lacks
	Network network.Conditions // at the start
	Quota   float64            // the cores of each replica; 0 is unlimited

	Congestion string // the TCP congestion control in the replicas' namespaces; default: the machine's

	// Exited is called on another goroutine soon after a replica has stopped by itself or its agent is lost.
	Exited func(id int, why error)
}

// Capability is a set of kinds of faults. Kills, pauses, wiped disks and replacements need none.
type Capability uint

// The kinds of faults.
const (
	LinkFaults Capability = 1 << iota // delay, cuts and limited bandwidth
	PacketLoss
	DiskFaults // power failures and full disks
	Adversary  // faults inside the replica's process
)

const adversaryTag = "twothirds_adversary"

// Capabilities returns the faults that a place and a program allow, and the reason for each that they do not. It
// connects to the hosts, and fails if the place cannot be used at all.
func Capabilities(ctx context.Context, cfg Config) (has Capability, lacks map[Capability]error, err error) {
	c := &Cluster{cfg: cfg}
	if err = c.connect(ctx); err == nil {
		has, lacks = LinkFaults|PacketLoss|DiskFaults|Adversary, c.lacks()
	}
	for kind := range lacks {
		has &^= kind
	}
	return has, lacks, errors.Join(err, c.Close(false))
}

func (c *Cluster) lacks() map[Capability]error {
	lacks := make(map[Capability]error)
	if !c.cfg.Place.Namespaces {
		lacks[PacketLoss] = errors.New("packet loss needs --namespaces")
	}
	for _, h := range c.hosts {
		if h.NoDisks != "" {
			lacks[DiskFaults] = fmt.Errorf("power failures and full disks on %s: %s", h.name(), h.NoDisks)
		}
	}
	if p := c.cfg.Program; p != "" && !isDir(p) && !hasAdversary(p) {
		lacks[Adversary] = fmt.Errorf("%s lacks the adversary; pass the directory of its main package, or build it with -tags %s", p, adversaryTag)
	}
	return lacks
}

func hasAdversary(program string) bool {
	info, err := buildinfo.ReadFile(program)
	return err == nil && (info.Path == "github.com/twothirds-bft/twothirds/cmd/twothirds" ||
		slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
			return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), adversaryTag)
		}))
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// complete checks a configuration and fills in its defaults.
func (cfg *Config) complete() (err error) {
	if cfg.Replicas < 1 || cfg.Spares < 0 {
		return fmt.Errorf("cannot run %d replicas and %d spares", cfg.Replicas, cfg.Spares)
	}
	if len(cfg.Args) == 0 {
		cfg.Args = []string{"node", "--config", "{config}"}
	}
	cfg.Needs |= needsOf(cfg.Network)
	if _, missing := os.Stat(cfg.Program); missing == nil {
		cfg.Program, err = filepath.Abs(cfg.Program)
	}
	if err == nil && cfg.Program != "" && !isDir(cfg.Program) {
		cfg.Program, err = exec.LookPath(cfg.Program)
	}
	return errors.Join(err, cfg.Place.Validate(), cfg.Network.Validate())
}
