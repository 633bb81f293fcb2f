//go:build linux

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// These tests give the files in deploy/ to the programs that read them. Each also plants a mistake, to show that the
// program looks.

const manifestsFile = deployDir + "kubernetes/twothirds.yaml"

// manifest holds the fields of a Kubernetes object that the tests use.
type manifest struct {
	Metadata struct{ Name, Namespace string }
	Data     map[string]string
	Spec     struct {
		ServiceName string
		Template    struct{ Spec podSpec }
		Containers  []container // of a Pod
	}
}

type podSpec struct {
	InitContainers, Containers []container
	Volumes                    []struct {
		Secret struct{ DefaultMode os.FileMode }
	}
}

type container struct {
	Command, Args                 []string
	VolumeMounts                  []struct{ Name, MountPath string }
	LivenessProbe, ReadinessProbe struct{ HTTPGet struct{ Path string } }
}

// readManifests returns the objects by their kind.
func readManifests(t *testing.T, file string) map[string]manifest {
	all := make(map[string]manifest)
	for document := range strings.SplitSeq(textOf(t, file), "\n---\n") {
		var object map[string]any
		require.NoError(t, yaml.Unmarshal([]byte(document), &object))
		b, err := json.Marshal(object) // package json matches field names in any case
		require.NoError(t, err)
		var m manifest
		require.NoError(t, json.Unmarshal(b, &m))
		all[fmt.Sprint(object["kind"])] = m
	}
	return all
}

// isolated returns a command that sees none of the user's settings, credentials or proxies.
func isolated(t *testing.T, dir, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, tool(t, name), args...)
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "KUBECONFIG=" + dir + "/kubeconfig", "DOCKER_HOST=unix://" + dir + "/none"}
	return cmd
}

func TestSystemdAcceptsTheUnit(t *testing.T) {
	deploymentTest(t)
	dir := t.TempDir()
	exe, err := os.Executable()
	require.NoError(t, err)
	verify := func(unit string) (string, error) {
		require.NoError(t, os.WriteFile(dir+"/twothirds.service", []byte(unit), 0o644))
		out, err := isolated(t, dir, "systemd-analyze", "verify", "--man=no", dir+"/twothirds.service").CombinedOutput()
		return string(out), err
	}
	unit := strings.Replace(textOf(t, deployDir+"systemd/twothirds.service"), "/usr/local/bin/twothirds", exe, 1) // it must exist
	out, err := verify(unit)
	require.NoError(t, err, out)
	require.NotContains(t, out, "twothirds.service", "an unknown key or value is only a warning")
	out, _ = verify(strings.Replace(unit, "ProtectHome=", "ProtectHouse=", 1))
	require.Regexp(t, `twothirds.service.*ProtectHouse`, out)
}

func TestComposeAcceptsTheFile(t *testing.T) {
	deploymentTest(t)
	config := func(text string) (string, error) {
		cmd := isolated(t, t.TempDir(), "docker-compose", "--file", "-", "config", "--quiet")
		cmd.Stdin = strings.NewReader(text)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	text := textOf(t, deployDir+"compose/compose.yaml")
	out, err := config(text)
	require.NoError(t, err, out)
	out, err = config(strings.Replace(text, "source: key2", "source: key9", 1))
	require.Error(t, err)
	require.Contains(t, out, "key9")
}

// namespace is a namespace of the API server whose kubeconfig is in dir.
type namespace struct {
	t         *testing.T
	dir, name string
}

const strictApply = "apply --validate=strict -f -"

func (n namespace) kubectl(input, args string) (string, error) {
	cmd := isolated(n.t, n.dir, "kubectl", strings.Fields("--warnings-as-errors -n "+n.name+" "+args)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (n namespace) must(input, args string) string {
	n.t.Helper()
	out, err := n.kubectl(input, args)
	require.NoError(n.t, err, out)
	return out
}

func TestKubernetesAcceptsTheManifests(t *testing.T) {
	deploymentTest(t)
	dir := t.TempDir()
	startAPIServer(t, dir)
	exe, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, os.Symlink(exe, dir+"/twothirds"))
	require.NoError(t, os.CopyFS(dir+"/deploy/kubernetes", os.DirFS(filepath.Dir(manifestsFile))))

	all := namespace{t, dir, "twothirds"}
	all.accept(manifestsFile)
	followKubernetesGuide(t, dir, deployDir+"kubernetes/README.md", "All replicas in one StatefulSet")
	require.Contains(t, all.must("", "get secret twothirds-keys -o json"), `"twothirds-3"`)
	set := readManifests(t, manifestsFile)["StatefulSet"]
	require.Contains(t, textOf(t, dir+"/net/genesis.toml"), fmt.Sprintf("%s-3.%s.%s.svc:7600", set.Metadata.Name, set.Spec.ServiceName, set.Metadata.Namespace))

	one := namespace{t, dir, "twothirds-member"}
	one.accept(memberManifestsFile)
	require.NoError(t, os.CopyFS(dir, os.DirFS(dir+"/net/replica0")))
	followKubernetesGuide(t, dir, "../../docs/deployment.md", "Kubernetes")
	one.must(textOf(t, maintenanceFile), strictApply)
	secret := one.must("", "get statefulset twothirds -o jsonpath={..secretName}")
	require.Regexp(t, `^{"key.pem":"[^"]+"}$`, one.must("", "get secret "+secret+" -o jsonpath={.data}"))
	require.Equal(t, "LoadBalancer,true,7600", one.must("", "get service twothirds-public -o jsonpath={.spec.type},{.spec.publishNotReadyAddresses},{.spec.ports[*].port}"))
}

// accept applies a file, and checks that the server would accept the pods of its StatefulSet.
func (n namespace) accept(file string) {
	t, text := n.t, textOf(n.t, file)
	n.must(text, strictApply)

	// The server checks more in a pod than in a template, and no controller runs here to make one.
	var spec map[string]any
	require.NoError(t, json.Unmarshal([]byte(n.must("", "get statefulset twothirds -o jsonpath={.spec.template.spec}")), &spec))
	spec["volumes"] = append(spec["volumes"].([]any), map[string]any{"name": "data", "persistentVolumeClaim": map[string]any{"claimName": "data-twothirds-0"}})
	pod, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": map[string]any{"name": "twothirds-0"}, "spec": spec})
	require.NoError(t, err)
	n.must("", "create serviceaccount default")
	n.must(string(pod), strictApply+" --dry-run=server")

	for _, planted := range []struct{ in, right, wrong, want string }{
		{text, "publishNotReadyAddresses", "publishUnreadyAddresses", "unknown field"},
		{string(pod), `"runAsNonRoot":true`, `"runAsNonRoot":false`, `violates PodSecurity "restricted`},
	} {
		out, err := n.kubectl(strings.Replace(planted.in, planted.right, planted.wrong, 1), strictApply+" --dry-run=server")
		require.Error(t, err, planted.wrong)
		require.Contains(t, out, planted.want)
	}
}

// followKubernetesGuide runs the first commands of a section of a page, which need no kubelet.
func followKubernetesGuide(t *testing.T, dir, page, section string) {
	block := regexp.MustCompile("(?s)\n## " + section + "\n.*?```bash\n(.*?)```").FindStringSubmatch(textOf(t, page))
	require.NotNil(t, block)
	shell := isolated(t, dir, "bash", "-ec", block[1])
	shell.Env = append(shell.Env, asProgram+"=1", "PATH="+dir+":"+os.Getenv("PATH"))
	out, err := shell.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// startAPIServer starts etcd and kube-apiserver on loopback, and writes a kubeconfig for them to dir.
func startAPIServer(t *testing.T, dir string) {
	tool(t, "kubectl")
	port, err := freePorts(3)
	require.NoError(t, err)
	writeAdminCertificate(t, dir)
	require.NoError(t, os.WriteFile(dir+"/kubeconfig", fmt.Appendf(nil, `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%d", certificate-authority: cert.pem}}]
users: [{name: test, user: {client-certificate: cert.pem, client-key: admin.pem}}]
`, port), 0o600))
	for _, line := range []string{
		`etcd --data-dir etcd --listen-client-urls http://127.0.0.1:%[2]d --advertise-client-urls http://127.0.0.1:%[2]d
			--listen-peer-urls http://127.0.0.1:%[3]d --initial-advertise-peer-urls http://127.0.0.1:%[3]d
			--initial-cluster default=http://127.0.0.1:%[3]d`,
		`kube-apiserver --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port %[1]d --endpoint-reconciler-type none
			--etcd-servers http://127.0.0.1:%[2]d --service-cluster-ip-range 10.0.0.0/24 --authorization-mode RBAC --cert-dir .
			--tls-cert-file cert.pem --tls-private-key-file admin.pem --client-ca-file cert.pem --service-account-issuer test
			--service-account-key-file cert.pem --service-account-signing-key-file admin.pem`,
	} {
		args := strings.Fields(fmt.Sprintf(line, port, port+1, port+2))
		cmd := isolated(t, dir, args[0], args[1:]...)
		var output strings.Builder
		cmd.Stdout, cmd.Stderr = &output, &output
		server, err := harness.StartProcess(cmd, harness.ProcessOptions{})
		require.NoError(t, err)
		t.Cleanup(func() {
			_ = server.Wait() // the test's context has ended it
			if t.Failed() {
				t.Logf("%s:\n%s", args[0], output.String())
			}
		})
	}
	require.Eventually(t, func() bool {
		return isolated(t, dir, "kubectl", "get", "--raw", "/readyz").Run() == nil
	}, 3*time.Minute, time.Second, "kube-apiserver must become ready")
}

// writeAdminCertificate writes one self-signed certificate that serves as authority, server and administrator.
func writeAdminCertificate(t *testing.T, dir string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test", Organization: []string{"system:masters"}}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	der, err := x509.MarshalECPrivateKey(key)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	require.NoError(t, os.WriteFile(dir+"/admin.pem", pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600))
}
