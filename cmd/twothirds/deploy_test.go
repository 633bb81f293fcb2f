//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const (
	deployDir     = "../../deploy/"
	containerUser = 65532
)

func deploymentTest(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs many processes, which other tests cover under the race detector")
	}
	longtest.Only(t)
	t.Parallel()
}

func textOf(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(b)
}

// docs/operations.md asks for 1 GiB, and for two copies of a state that is kept in memory.
func TestDeploymentsLimitTheMemory(t *testing.T) {
	const gib = 1 + 2*kv.DefaultBytesMax>>30
	for file, format := range map[string]string{
		"kubernetes/twothirds.yaml":      " limits: {memory: %dGi}",
		"kubernetes/member/replica.yaml": " limits: {memory: %dGi}",
		"compose/compose.yaml":           " mem_limit: %dg",
		"systemd/twothirds.service":      "\nMemoryMax=%dG",
	} {
		require.Contains(t, textOf(t, deployDir+file), fmt.Sprintf(format, gib))
	}
}

// A replica shares handshakes and connections among source addresses (spec D1, D2).
func TestLoadBalancerKeepsSourceAddresses(t *testing.T) {
	require.Contains(t, textOf(t, deployDir+"kubernetes/member/replica.yaml"), "\n  externalTrafficPolicy: Local\n")
}

// Only the unit can run a program that uses glibc, because the image is built without cgo.
func TestUnitKeepsTheCacheFromFragmenting(t *testing.T) {
	require.Contains(t, textOf(t, deployDir+"systemd/twothirds.service"), "\nEnvironment=MALLOC_ARENA_MAX=1\n")
}

// stage runs the commands of a deployment as plain processes. Each machine or container is a directory that stands for
// its root, and its ports are free ones on loopback. If the test runs as root, the processes do not.
type stage struct {
	t        *testing.T
	dir, exe string
	app      string // the program of the image or the unit: myapp, or exe for the key-value store
	hosts    []string
	port     int // replica i has port+i and the admin port port+4+i; the gateway has port+8
	confined bool
}

// newStage writes a testnet for four hosts to the subdirectory net. Their replicas run myapp.
func newStage(t *testing.T, hostFormat string) *stage {
	s := &stage{t: t, dir: t.TempDir()}
	for i := range 4 {
		s.hosts = append(s.hosts, fmt.Sprintf(hostFormat, i))
	}
	_, errs, code := program(t, "testnet", "--out", s.dir+"/net", "--hosts", strings.Join(s.hosts, ","))
	require.Zero(t, code, errs)
	var err error
	s.port, err = freePorts(9)
	require.NoError(t, err)
	s.exe, err = os.Executable()
	require.NoError(t, err)
	s.app = serviceDir(t) + "/bin/myapp"
	if os.Getuid() == 0 && os.Link(s.exe, s.dir+"/twothirds") == nil && os.Link(s.app, s.dir+"/myapp") == nil {
		require.NoError(t, os.Chmod(filepath.Dir(s.dir), 0o755))
		s.exe, s.app, s.confined = s.dir+"/twothirds", s.dir+"/myapp", true
		s.confined = s.command(0, "version").Run() == nil // that user may not exist here, or not reach the directory
	}
	t.Log("processes run as the container's user:", s.confined)
	return s
}

func (s *stage) root(i int) string { return fmt.Sprintf("%s/root%d", s.dir, i) }

// localize rewrites the paths and addresses in a text for machine i.
func (s *stage) localize(i int, text string) string {
	at := func(offset int) string { return string(address("127.0.0.1", s.port+offset)) }
	pairs := []string{
		"/etc/", s.root(i) + "/etc/", "/var/", s.root(i) + "/var/", "/run/", s.root(i) + "/run/",
		"0.0.0.0:7600", at(i), `":7600`, `"` + at(i), "0.0.0.0:7700", at(4 + i), "127.0.0.1:7700", at(4 + i), "0.0.0.0:7379", at(8),
	}
	for j, host := range s.hosts {
		pairs = append(pairs, host+":7600", at(j))
	}
	if _, service, ok := strings.Cut(s.hosts[0], "."); ok {
		pairs = append(pairs, service+":7600", at(0))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// mount gives machine i a file, behind symbolic links and with root as its owner, as Kubernetes does.
func (s *stage) mount(i int, path, text string, mode fs.FileMode) {
	dir, name := filepath.Split(s.root(i) + path)
	require.NoError(s.t, os.MkdirAll(dir+"..1", 0o755))
	require.NoError(s.t, os.RemoveAll(dir+"..1/"+name))
	if !s.confined {
		mode &= 0o700 // the owner of a key must not share it with a group
	}
	require.NoError(s.t, os.WriteFile(dir+"..1/"+name, []byte(s.localize(i, text)), mode))
	_, _ = os.Symlink("..1", dir+"..data"), os.Symlink("..data/"+name, dir+name) // they may exist
	if s.confined {
		require.NoError(s.t, os.Chown(dir+name, 0, containerUser))
	}
}

// emptyVolume gives machine i a new volume, in place of the old one if there is any.
func (s *stage) emptyVolume(i int, path string) {
	require.NoError(s.t, os.RemoveAll(s.root(i)+path))
	require.NoError(s.t, os.MkdirAll(s.root(i)+path, 0o755))
	if s.confined {
		require.NoError(s.t, os.Chown(s.root(i)+path, containerUser, containerUser))
	}
}

func (s *stage) command(i int, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	s.t.Cleanup(cancel)
	args = strings.Fields(s.localize(i, strings.Join(args, " ")))
	cmd := exec.CommandContext(ctx, s.exe, args...)
	if len(args) > 0 && (args[0] == "node" || args[0] == "log") {
		cmd = exec.CommandContext(ctx, s.app, args...)
		cmd.Env = append(os.Environ(), "TMPDIR="+os.DevNull) // the image has no temporary directory
	}
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{}
	if s.confined {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: containerUser, Gid: containerUser}
	}
	return cmd
}

// run runs a command on machine i to its end, and checks its exit status and output.
func (s *stage) run(i, status int, want string, args ...string) {
	s.t.Helper()
	cmd := s.command(i, args...)
	out, err := cmd.CombinedOutput()
	require.Equal(s.t, status, cmd.ProcessState.ExitCode(), "%v: %s", err, out)
	require.Contains(s.t, string(out), want)
}

// staged is a process in the background.
type staged struct {
	*harness.Process
	t      *testing.T
	output string
}

func (s *stage) start(i int, args ...string) *staged {
	output := filepath.Join(s.t.TempDir(), "output")
	process, err := harness.StartProcess(s.command(i, args...), harness.ProcessOptions{Output: output})
	require.NoError(s.t, err)
	p := &staged{process, s.t, output}
	s.t.Cleanup(func() {
		_ = p.Wait() // the test's context has ended it
		if s.t.Failed() {
			s.t.Logf("%v:\n%s", args, textOf(s.t, p.output))
		}
	})
	return p
}

func (p *staged) await(text string) {
	p.t.Helper()
	require.Eventually(p.t, func() bool {
		out, _ := os.ReadFile(p.output)
		return strings.Contains(string(out), text)
	}, time.Minute, 20*time.Millisecond, text)
}

func (p *staged) stop() { require.NoError(p.t, p.Stop()) }

// probe waits until a route on the admin port of replica i answers with 200.
func (s *stage) probe(i int, route string) {
	s.t.Helper()
	c := http.Client{Timeout: 10 * time.Second}
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		r, err := c.Get(s.localize(i, "http://0.0.0.0:7700") + route)
		require.NoError(t, err)
		defer r.Body.Close()
		require.Equal(t, http.StatusOK, r.StatusCode)
	}, time.Minute, 50*time.Millisecond, "%s of replica %d", route, i)
}

// write has the cluster execute an operation of the operator, and refuse one of a stranger.
func (s *stage) write() {
	dir := s.t.TempDir()
	require.NoError(s.t, os.WriteFile(dir+"/genesis.toml", []byte(s.localize(0, textOf(s.t, s.dir+"/net/genesis.toml"))), 0o600))
	key, err := crypto.LoadKey(s.dir + "/net/operator.pem")
	require.NoError(s.t, err)
	c, err := twothirds.Dial(dir+"/genesis.toml", client.Config{Key: key, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(s.t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	require.NoError(s.t, increment(ctx, c))
	stranger, _ := dialWithNewKey(s.t, dir)
	require.ErrorIs(s.t, increment(ctx, stranger), client.ErrKeyNotAllowed)
}

// mountClients gives machine i the directory net/clients, with the files that the commands of a README create.
func (s *stage) mountClients(i int, readme, path string) {
	lines := regexp.MustCompile(`(?m)^twothirds key (\S+) > net/clients/(\S+)$`).FindAllStringSubmatch(textOf(s.t, deployDir+readme), -1)
	require.Len(s.t, lines, 2)
	for _, line := range lines {
		key, err := crypto.LoadKey(s.dir + "/" + line[1])
		require.NoError(s.t, err)
		s.mount(i, path+"/"+line[2], crypto.FormatPublic(key.Public()), 0o644)
	}
}

func (s *stage) key(i int) string {
	return textOf(s.t, fmt.Sprintf("%s/net/replica%d/key.pem", s.dir, i))
}

const logInit = "log init /etc/twothirds/node.toml"

// A pod with an empty volume waits until an operator creates its log, also if the volume is lost later (spec R4).
func TestPodsRunACluster(t *testing.T) {
	deploymentTest(t)
	m := readManifests(t, manifestsFile)
	set := m["StatefulSet"]
	pod := set.Spec.Template.Spec
	gate, replica := pod.InitContainers[0], pod.Containers[0]
	s := newStage(t, set.Metadata.Name+"-%d."+set.Spec.ServiceName+"."+set.Metadata.Namespace+".svc")
	require.Equal(t, replica.VolumeMounts, gate.VolumeMounts)
	paths := make(map[string]string)
	for _, mount := range replica.VolumeMounts {
		paths[mount.Name] = mount.MountPath
	}
	keyMode := pod.Volumes[1].Secret.DefaultMode
	gates, replicas := make([]*staged, 4), make([]*staged, 4)
	for i := range 4 {
		s.mount(i, paths["config"]+"/node.toml", m["ConfigMap"].Data["node.toml"], 0o644)
		s.mount(i, paths["config"]+"/genesis.toml", textOf(t, s.dir+"/net/genesis.toml"), 0o644)
		s.mount(i, paths["keys"], s.key(i), keyMode)
		s.mountClients(i, "kubernetes/README.md", paths["clients"])
		s.emptyVolume(i, paths["data"])
		gates[i] = s.start(i, gate.Args...)
		gates[i].await("waiting for a log")
		s.run(i, 0, fmt.Sprint("created the log of replica ", i), logInit)
	}
	for i := range 4 {
		require.NoError(t, gates[i].Wait())
		replicas[i] = s.start(i, replica.Args...)
		s.probe(i, replica.LivenessProbe.HTTPGet.Path)
	}
	for i := range 4 {
		s.probe(i, replica.ReadinessProbe.HTTPGet.Path)
	}
	s.write()

	replicas[3].stop() // a restart needs no operator
	for line := range strings.Lines(textOf(t, replicas[3].output)) {
		require.True(t, json.Valid([]byte(line)), line)
	}
	s.run(3, cli.ExitFailed, "never overwritten", logInit)
	s.run(3, cli.ExitFailed, "never overwritten", logInit, "--learn")
	s.run(3, 0, "", gate.Args...)
	replicas[3] = s.start(3, replica.Args...)
	s.probe(3, replica.ReadinessProbe.HTTPGet.Path)

	replicas[3].stop() // a lost volume does
	s.emptyVolume(3, paths["data"])
	s.run(3, cli.ExitFailed, "If the log is lost", replica.Args...)
	gates[3] = s.start(3, gate.Args...)
	gates[3].await("waiting for a log")
	require.NoDirExists(t, s.root(3)+paths["data"]+"/log")
	s.run(3, 0, "created the log", logInit, "--learn")
	require.NoError(t, gates[3].Wait())
	replicas[3] = s.start(3, replica.Args...)
	replicas[3].await("learner")
	replicas[3].stop()

	newKey := s.dir + "/new.pem" // the member is replaced at the same address
	_, errs, code := program(t, "key", "--out", newKey)
	require.Zero(t, code, errs)
	s.mount(3, paths["keys"], textOf(t, newKey), keyMode)
	s.emptyVolume(3, paths["data"])
	creating := s.start(3, logInit)
	creating.await("waiting until this key is a member")
	require.NoError(t, os.WriteFile(s.dir+"/genesis.toml", []byte(s.localize(0, textOf(t, s.dir+"/net/genesis.toml"))), 0o600))
	operator := *s
	operator.confined = false
	replacing := operator.start(3, "member replace 3 new.pem 0.0.0.0:7600 --key net --apply --client-key net/operator.pem")
	require.NoError(t, creating.Wait())
	s.run(3, 0, "", gate.Args...)
	s.start(3, replica.Args...)
	require.NoError(t, replacing.Wait())
	s.probe(3, replica.ReadinessProbe.HTTPGet.Path)
	replicas[2].stop() // the quorum now needs the new member
	s.write()
}

func TestComposeServicesRunACluster(t *testing.T) {
	deploymentTest(t)
	s := newStage(t, "replica%d")
	s.runCompose(s.hosts...)
}

func TestComposeServicesRunTheKeyValueStore(t *testing.T) {
	deploymentTest(t)
	s := newStage(t, "replica%d")
	s.app = s.exe
	s.runCompose(append(s.hosts, "gateway")...)
}

// runCompose starts some services of compose.yaml, and writes to their cluster.
func (s *stage) runCompose(services ...string) {
	t := s.t
	type mounted struct{ Source, Target string }
	var file struct {
		Services map[string]struct {
			Command, Volumes []string
			Configs, Secrets []mounted
		}
		Configs, Secrets map[string]struct{ File string }
	}
	require.NoError(t, yaml.Unmarshal([]byte(textOf(t, deployDir+"compose/compose.yaml")), &file))
	source := func(name string) string {
		if strings.HasPrefix(name, "net/") {
			return textOf(t, s.dir+"/"+name)
		}
		return textOf(t, deployDir+"compose/"+name)
	}
	for i, name := range services {
		service := file.Services[name]
		for _, c := range service.Configs {
			s.mount(i, c.Target, source(file.Configs[c.Source].File), 0o644)
		}
		require.Len(t, service.Secrets, 1)
		s.mount(i, service.Secrets[0].Target, source(file.Secrets[service.Secrets[0].Source].File), 0o440)
		if name != "gateway" {
			require.Len(t, service.Volumes, 2)
			s.emptyVolume(i, strings.Split(service.Volumes[0], ":")[1])
			s.mountClients(i, "compose/README.md", strings.Split(service.Volumes[1], ":")[1])
			s.run(i, cli.ExitFailed, "If the log is lost", service.Command...)
			s.run(i, 0, fmt.Sprint("created the log of replica ", i), logInit)
		}
		p := s.start(i, service.Command...)
		if name == "gateway" {
			p.await("serving the Redis protocol")
		}
	}
	s.write()
}

func TestUnitRunsACluster(t *testing.T) {
	deploymentTest(t)
	newStage(t, "host%d").runUnit(serviceDir(t) + "/myapp/deploy/myapp.service")
}

func TestUnitRunsTheKeyValueStore(t *testing.T) {
	deploymentTest(t)
	s := newStage(t, "host%d")
	s.app = s.exe
	s.runUnit(deployDir + "systemd/twothirds.service")
}

// runUnit checks that a unit starts a directory from testnet --hosts, and does not restart a replica that has lost its log.
func (s *stage) runUnit(file string) {
	t, unit := s.t, textOf(s.t, file)
	setting := func(name string) []string {
		m := regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindStringSubmatch(unit)
		require.NotNil(t, m, name)
		return strings.Fields(m[1])
	}
	require.NotRegexp(t, `(?m)^ProtectClock`, unit, "package agreed reads the kernel's clock status")
	require.Contains(t, setting("SystemCallFilter"), "adjtimex")
	require.Subset(t, setting("RestartPreventExitStatus"), []string{fmt.Sprint(cli.ExitFailed), fmt.Sprint(cli.ExitUsage)})
	require.NotContains(t, setting("RestartPreventExitStatus"), fmt.Sprint(cli.ExitTransient))
	args, state := setting("ExecStart")[1:], "/var/lib/"+setting("StateDirectory")[0]
	s.confined = false
	var last *staged
	for i := range 4 {
		dir := s.root(i) + state
		require.NoError(t, os.MkdirAll(filepath.Dir(dir), 0o700))
		require.NoError(t, os.Rename(fmt.Sprintf("%s/net/replica%d", s.dir, i), dir))
		for _, name := range []string{dir + "/node.toml", dir + "/genesis.toml"} {
			require.NoError(t, os.WriteFile(name, []byte(s.localize(i, textOf(t, name))), 0o600))
		}
		last = s.start(i, args...)
	}
	s.write()
	require.NoError(t, os.WriteFile(s.dir+"/genesis.toml", []byte(s.localize(0, textOf(t, s.dir+"/net/genesis.toml"))), 0o600))
	s.run(0, 0, "", "backup save first.backup --key net/operator.pem")
	last.await("replica started")
	last.stop()
	require.NoError(t, os.RemoveAll(s.root(3)+state+"/log"))
	s.run(3, cli.ExitFailed, "If the log is lost", args...)
}
