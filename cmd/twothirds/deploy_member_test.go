//go:build linux

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const (
	memberManifestsFile = deployDir + "kubernetes/member/replica.yaml"
	maintenanceFile     = deployDir + "kubernetes/member/maintenance.yaml"
)

// memberPods runs the pod of one organization four times.
type memberPods struct {
	*stage

	spec     podSpec
	paths    map[string]string // by volume
	settings string
	operator stage
	replicas [4]*staged
}

func newMemberPods(t *testing.T) *memberPods {
	m := readManifests(t, memberManifestsFile)
	p := &memberPods{stage: newStage(t, "org%d"), spec: m["StatefulSet"].Spec.Template.Spec, paths: make(map[string]string)}
	p.operator = *p.stage
	p.operator.confined = false
	mounts := p.spec.Containers[0].VolumeMounts
	require.Subset(t, mounts, p.spec.InitContainers[0].VolumeMounts)
	require.Equal(t, mounts, p.spec.InitContainers[1].VolumeMounts)
	require.Equal(t, mounts, readManifests(t, maintenanceFile)["Pod"].Spec.Containers[0].VolumeMounts)
	for _, mount := range mounts {
		p.paths[mount.Name] = mount.MountPath
	}
	public, errs, code := program(t, "key", p.dir+"/net/operator.pem")
	require.Zero(t, code, errs)
	p.settings = strings.ReplaceAll(m["ConfigMap"].Data["node.toml"], "_keys = []", fmt.Sprintf("_keys = [%q]", strings.TrimSpace(public)))
	p.settings += "\nterm = \"5s\"\n" // readiness can take a term
	require.NoError(t, os.WriteFile(p.dir+"/genesis.toml", []byte(p.localize(0, textOf(t, p.dir+"/net/genesis.toml"))), 0o600))
	return p
}

// shell runs a script on machine i, and returns its output.
func (p *memberPods) shell(i int, script string) string {
	cmd := p.command(i)
	cmd.Path, cmd.Args = "/bin/sh", []string{"sh", "-ec", fmt.Sprintf(`twothirds() { %q "$@"; }; %s`, p.exe, p.localize(i, script))}
	cmd.Dir = p.root(i) + p.paths["data"]
	out, err := cmd.CombinedOutput()
	require.NoError(p.t, err, "%s", out)
	return string(out)
}

// initialize starts the init containers, and returns the one that waits for a log.
func (p *memberPods) initialize(i int) *staged {
	p.shell(i, p.spec.InitContainers[0].Command[2])
	return p.start(i, p.spec.InitContainers[1].Args...)
}

// deploy gives an organization an empty volume, and returns its command that creates the log.
func (p *memberPods) deploy(i int, key, settings string) *staged {
	p.mount(i, p.paths["config"]+"/node.toml", settings, 0o644)
	p.mount(i, p.paths["config"]+"/genesis.toml", textOf(p.t, p.dir+"/net/genesis.toml"), 0o644)
	p.mount(i, p.paths["key"]+"/key.pem", key, p.spec.Volumes[1].Secret.DefaultMode)
	p.emptyVolume(i, p.paths["data"])
	p.initialize(i).await("waiting for a log")
	return p.start(i, logInit)
}

// boot starts some pods whose volumes have logs.
func (p *memberPods) boot(machines ...int) {
	for _, i := range machines {
		require.NoError(p.t, p.initialize(i).Wait())
		p.replicas[i] = p.start(i, p.spec.Containers[0].Args...)
		p.probe(i, p.spec.Containers[0].LivenessProbe.HTTPGet.Path)
	}
}

func (p *memberPods) awaitReady() {
	for i := range p.replicas {
		p.probe(i, p.spec.Containers[0].ReadinessProbe.HTTPGet.Path)
	}
}

// replaceVolume follows the guide after the last organization has lost its volume.
func (p *memberPods) replaceVolume() {
	p.replicas[3].stop()
	p.emptyVolume(3, p.paths["data"])
	p.shell(3, p.spec.InitContainers[0].Command[2])
	p.run(3, cli.ExitFailed, "If the log is lost", p.spec.Containers[0].Args...)
	p.operator.run(3, 0, "", "key --out new.pem")
	creating := p.deploy(3, textOf(p.t, p.dir+"/new.pem"), strings.Replace(p.settings, `# join = "b.example.com`, `join = "org0`, 1))
	replacing := p.operator.start(3, "member replace 3 new.pem org3:7600 --client-key net/operator.pem --key net --apply")
	require.NoError(p.t, creating.Wait())
	p.boot(3)
	require.NoError(p.t, replacing.Wait())
}

// restore follows the guide in each maintenance pod. The ConfigMaps keep the old genesis.
func (p *memberPods) restore() {
	p.operator.run(0, 0, "", "backup save monday.backup --key net/operator.pem")
	for _, replica := range p.replicas {
		replica.stop()
	}
	command := "twothirds backup refound monday.backup --config node.toml --drop-newer-blocks" // the cluster has run on
	for i := range p.replicas {
		require.NoError(p.t, os.WriteFile(p.root(i)+p.paths["data"]+"/monday.backup", []byte(textOf(p.t, p.dir+"/monday.backup")), 0o644))
		out := p.shell(i, "cp /etc/twothirds/node.toml .; "+command)
		if i == 0 {
			command = regexp.MustCompile(`twothirds backup refound .*--nonce.*`).FindString(out)
			require.NotEmpty(p.t, command, out)
		}
	}
	p.boot(0, 1, 2, 3)
}

func TestPodsOfFourOrganizationsRunACluster(t *testing.T) {
	deploymentTest(t)
	p := newMemberPods(t)
	for i := range 4 {
		require.NoError(t, p.deploy(i, p.key(i), p.settings).Wait())
	}
	p.boot(0, 1, 2, 3)
	p.awaitReady()

	p.replaceVolume()
	p.awaitReady()
	require.Eventually(t, func() bool {
		_, err := os.Stat(p.root(0) + p.paths["data"] + "/epochs.toml")
		return err == nil
	}, time.Minute, 20*time.Millisecond, "the replica saves the epochs on its volume")

	p.restore()
	p.awaitReady()
}
