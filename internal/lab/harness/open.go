package harness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Open creates the hosts, disks and files of a cluster, and starts no replica. ctx limits only this call. If the place
// or the program lacks something in cfg.Needs, the error is errors.ErrUnsupported.
func Open(ctx context.Context, cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, spare: cfg.Replicas}
	for _, step := range []func(context.Context) error{c.connect, c.refuse, c.build, c.write, c.route, c.install} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, c.Close(false))
		}
	}
	return c, nil
}

func (c *Cluster) remote() bool { return len(c.cfg.Place.Hosts) > 0 }

// connect starts an agent for each replica, and one for the clients' end of the network.
func (c *Cluster) connect(ctx context.Context) (err error) {
	if err := c.cfg.complete(); err != nil {
		return err
	}
	n, parent := c.cfg.Replicas+c.cfg.Spares, c.cfg.Place.Dir
	if c.remote() {
		parent = ""
	}
	if c.space, err = newWorkspace(parent); err != nil {
		return err
	}
	c.carrier = network.NewRelay()
	if c.cfg.Place.Namespaces {
		s, err := network.NewSwitch(n)
		if err != nil {
			return err
		}
		c.carrier = s
		for end := range n { // the clients' end is the machine's own namespace
			if err := c.setCongestion(s, end); err != nil {
				return err
			}
		}
	}
	c.ends = make([]*host, n+1)
	c.hosts = c.ends[:n]
	return inParallel(n+1, func(id int) error { return c.connectEnd(ctx, id) })
}

func (c *Cluster) connectEnd(ctx context.Context, id int) (err error) {
	as, p := assignment{ID: id, Address: "127.0.0.1"}, c.cfg.Place
	if s, ok := c.carrier.(*network.Switch); ok {
		as.Address = s.Addr(id).String()
	}
	if c.remote() && id < len(c.hosts) {
		destination, address, _ := strings.Cut(p.Hosts[id%len(p.Hosts)], "=")
		as.Address, as.Inbound = address, c.relayed()
		if c.ends[id], err = remoteHost(ctx, p, destination, c.space.home(id)+".ssh"); err != nil {
			return err
		}
		if _, err := call[none](ctx, c, id, "Join", filepath.Base(c.space.dir)); err != nil {
			return err
		}
	} else {
		c.ends[id] = localHost(newAgent(c.space, c.carrier))
	}
	h := c.ends[id]
	if h.facts, err = ask[facts](ctx, h, "Hello", as); err != nil {
		return fmt.Errorf("%s: %w", h.name(), err)
	}
	go c.watch(id, h)
	return nil
}

// watch reports the exits of a replica. Its calls are also the agent's heartbeat.
func (c *Cluster) watch(id int, h *host) {
	for lost := false; !lost; {
		why, err := ask[string](context.Background(), h, "NextExit", false)
		lost = err != nil
		if why != "" && !h.leaving.Load() {
			err = errors.New(why)
		}
		if err != nil && c.cfg.Exited != nil && !c.closed.Load() {
			c.cfg.Exited(id, err)
		}
	}
}

func (c *Cluster) refuse(context.Context) error {
	lacks := c.lacks()
	for kind := LinkFaults; kind <= Adversary; kind <<= 1 {
		if c.cfg.Needs&kind != 0 && lacks[kind] != nil {
			return fmt.Errorf("%w: %w", errors.ErrUnsupported, lacks[kind])
		}
	}
	return nil
}

// build compiles the program once for each platform, if it is a Go package.
func (c *Cluster) build(ctx context.Context) error {
	for _, h := range c.hosts {
		if h.program = c.cfg.Program; !isDir(h.program) {
			continue
		}
		h.program = filepath.Join(c.space.dir, "program."+h.OS+"-"+h.Arch)
		if _, err := os.Stat(h.program); err == nil {
			continue
		}
		tags, err := buildTags(ctx, c.cfg.Program)
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(ctx, "go", "build", "-C", c.cfg.Program, "-buildmode=exe", "-tags", tags, "-o", h.program)
		cmd.Env = append(os.Environ(), "GOOS="+h.OS, "GOARCH="+h.Arch, "GOTMPDIR="+c.space.dir)
		if _, err := Execute(cmd); err != nil {
			return err
		}
	}
	return nil
}

// buildTags returns the user's build tags and the adversary's, because the flag -tags replaces those of GOFLAGS. It asks
// the go command, which alone knows all the places and forms in which they can be set.
func buildTags(ctx context.Context, dir string) (string, error) {
	const format = "{{range context.BuildTags}}{{.}},{{end}}" + adversaryTag
	out, err := exec.CommandContext(ctx, "go", "list", "-C", dir, "-f", format, "unsafe").Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("read the build tags of %s: %w\n%s", dir, err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// write writes the files of all replicas on this machine.
func (c *Cluster) write(context.Context) error {
	t := setup.Testnet{Dir: c.space.dir, Spares: c.cfg.Spares, Separate: true, Interval: 128, Level: message.FoundingLevel, InitialData: c.cfg.InitialData}
	t.AnyClient = true // the load and the floods make their keys while they run, and the cluster ends with the run
	for _, h := range c.hosts {
		t.Listen = append(t.Listen, configfile.Address(h.Public))
		t.Bind = append(t.Bind, configfile.Address(h.Listen))
		t.Admin = append(t.Admin, configfile.Address(h.facts.Admin))
	}
	if c.cfg.Testnet != nil {
		c.cfg.Testnet(&t)
	}
	if err := t.Write(); err != nil {
		return err
	}
	for id := range c.hosts {
		key, err := setup.LoadKey(filepath.Join(c.space.home(id), "key.pem"), "")
		if err == nil && c.cfg.VaryLocale {
			err = writeZone(c.space.home(id), id)
		}
		if err != nil {
			return err
		}
		c.keys = append(c.keys, key)
	}
	if c.cfg.Prepare == nil {
		return nil
	}
	return c.cfg.Prepare(c.space.dir)
}

// install moves the files to the hosts.
func (c *Cluster) install(ctx context.Context) error {
	return inParallel(len(c.hosts), func(id int) (err error) {
		h := c.hosts[id]
		if h.files, err = readTree(os.DirFS(c.space.dir), filepath.Base(c.space.home(id))); err != nil {
			return err
		}
		if err := os.RemoveAll(c.space.home(id)); err != nil {
			return err
		}
		in := installation{Disk: c.cfg.Needs&DiskFaults != 0, Files: slices.Clip(h.files)}
		if c.remote() && h.program != "" {
			data, err := os.ReadFile(h.program)
			if err != nil {
				return err
			}
			in.Files, h.program = append(in.Files, file{"program", 0o700, data}), path.Join(h.Dir, "program")
		}
		_, err = call[none](ctx, c, id, "Install", in)
		return err
	})
}

func readTree(root fs.FS, dir string) (files []file, err error) {
	err = fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, failed error) error {
		info, err := fs.Stat(root, name)
		if err := errors.Join(failed, err); err != nil {
			return err
		}
		f := file{Name: name, Mode: info.Mode()}
		if !info.IsDir() {
			f.Data, err = fs.ReadFile(root, name)
		}
		files = append(files, f)
		return err
	})
	return files, err
}

// Close kills the replicas and removes all that the run has created. With keep, the replicas' directories and output
// remain as ordinary files in Dirs. Close the clients first. Only the first call has an effect.
func (c *Cluster) Close(keep bool) error {
	if c.closed.Swap(true) || c.space == nil {
		return nil
	}
	err := inParallel(len(c.ends), func(i int) error {
		if c.ends[i] == nil {
			return nil
		}
		return c.ends[i].close(keep)
	})
	return errors.Join(err, c.space.close(keep), c.carrier.Close())
}
