package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// checked returns the effective settings that --check prints for a file and for its genesis.
func checked(t *testing.T, command, file string, flags ...string) (own, shared string) {
	t.Helper()
	out, errs, code := program(t, append([]string{command, "--check", "--config", file}, flags...)...)
	require.Zero(t, code, errs)
	parts := regexp.MustCompile(`\n# Effective settings of .*\n`).Split(out, -1)
	require.Len(t, parts, 3, out)
	return parts[1], parts[2]
}

func TestCheckPrintsEveryKey(t *testing.T) {
	dir := written(t)
	node, shared := checked(t, "node", filepath.Join(dir, "replica0", "node.toml"))
	gateway, _ := checked(t, "gateway", filepath.Join(dir, "gateway", "gateway.toml"))
	for file, printed := range map[reflect.Type]string{
		reflect.TypeFor[setup.NodeFile](): node, reflect.TypeFor[gatewayFile](): gateway,
		reflect.TypeFor[genesis.File](): shared, reflect.TypeFor[genesis.Member](): shared,
	} {
		for _, f := range reflect.VisibleFields(file) {
			key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
			if !f.Anonymous {
				require.Regexp(t, `(?m)(^|{|, )`+key+` = \S|^# `+key+` is not set$`, printed, "%v.%s", file, f.Name)
			}
		}
	}
	require.Subset(t, strings.Split(node+shared, "\n"), []string{
		`listen = "127.0.0.1:7600"`, `window = 64`, `timeout_min = "500ms"`, `keep = "1GiB"`, `hold_level = false`, `log_level = "info"`,
		`# client_keys is not set`, `op_bytes = 65536`, `sessions = 16384`, `term = "30s"`,
	})

	for command, printed := range map[string]string{"node": node, "gateway": gateway} { // the output is a valid file that means the same
		file := filepath.Join(dir, "printed.toml")
		require.NoError(t, os.WriteFile(file, []byte(printed), 0o600))
		again, _ := checked(t, command, file)
		require.Equal(t, printed, again)
	}
}

func TestTermSetting(t *testing.T) {
	for lines, want := range map[string]string{
		`timeout_min = "2s"`:               `term = "2m0s"`,
		`term = "2s"`:                      `term = "2s"`,
		`term = "1s"`:                      `term = "1s": must be at least 2s`,
		"timeout_min = '3s'\nterm = '10s'": `term = "10s": must be at least 12s`,
	} {
		file := filepath.Join(written(t), "replica0", "node.toml")
		edit(t, file, `timeout_min = "0s"`, lines)
		out, errs, _ := program(t, "node", "--check", "--config", file)
		require.Contains(t, out+errs, want)
	}
}

func TestLogSettings(t *testing.T) {
	dir := written(t)
	for command, name := range map[string]string{"node": "replica0", "gateway": "gateway"} {
		file := filepath.Join(dir, name, command+".toml")
		edit(t, file, "genesis =", "log_format = \"JSON\"\nlog_level = \"warn\"\ngenesis =")
		own, _ := checked(t, command, file, "--log-level", "debug")
		require.Contains(t, own, "log_format = \"json\"\nlog_level = \"debug\"\n")

		_, errs, code := program(t, command, "--config", file, "--log-format", "xml")
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, errs, `--log-format "xml": expected text or json`)

		edit(t, file, `"warn"`, `"loud"`)
		_, errs, code = program(t, command, "--config", file, "--log-format", "json")
		require.Equal(t, cli.ExitUsage, code)
		var line struct{ Level, Err string }
		require.NoError(t, json.Unmarshal([]byte(errs), &line), errs)
		require.Equal(t, "ERROR", line.Level)
		require.Contains(t, line.Err, `line 2: log_level = "loud": expected debug, info, warn or error`)
	}
}

func TestTestnetForSeparateHosts(t *testing.T) {
	longtest.Slow(t)
	dir := filepath.Join(t.TempDir(), "net")
	_, errs, code := program(t, "testnet", "--out", dir, "--spares", "1", "--hosts", "a.example,192.0.2.1,[2001:db8::1],A.example,127.0.0.2")
	require.Zero(t, code, errs)
	for name, want := range map[string][]string{
		"replica0": {`listen = ":7600"`, `admin = "127.0.0.1:7700"`},
		"replica2": {`listen = ":7600"`, `admin = "127.0.0.1:7700"`},
		"replica3": {`listen = ":7601"`, `admin = "127.0.0.1:7701"`},
		"replica4": {`join = "a.example:7600"`, `admin = "127.0.0.2:7700"`, `# self is not set`},
		"gateway":  {`listen = "127.0.0.1:7379"`},
	} {
		moved, command := filepath.Join(t.TempDir(), "moved"), "node"
		if name == "gateway" {
			command = name
		}
		require.NoError(t, os.Rename(filepath.Join(dir, name), moved))
		own, shared := checked(t, command, filepath.Join(moved, command+".toml"))
		require.Subset(t, strings.Split(own, "\n"), want)
		require.Regexp(t, `(?s)"a.example:7600".*"192.0.2.1:7600".*"\[2001:db8::1\]:7600".*"A.example:7601"`, shared)
	}
	for flags, want := range map[string]string{
		"--hosts a,b,c": "at least 4", "--hosts=": "at least 4", "--hosts a,b,c,d:1": "without a port",
		"--host 0.0.0.0": "that others can dial", "--hosts a,b,c,::": "that others can dial",
		"--hosts a,b,c,d --replicas 7": "4 hosts for 7 replicas", "--hosts a,b,c,d --host e": "none of the others",
	} {
		_, errs, code := program(t, append([]string{"testnet", "--out", dir + "2"}, strings.Fields(flags)...)...)
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, errs, want)
		require.NoDirExists(t, dir+"2")
	}
}

func TestLogInitNeedsNoPrivateKey(t *testing.T) {
	dir := filepath.Join(written(t), "replica1")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "log")))
	edit(t, filepath.Join(dir, "node.toml"), `key = "key.pem"`, "")
	out, errs, code := program(t, "log", "init", filepath.Join(dir, "node.toml"))
	require.Zero(t, code, errs)
	require.Contains(t, out, "created the log of replica 1")
}
