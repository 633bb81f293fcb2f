package main

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const portMax = 1<<16 - 1

// testnetConfig describes the cluster whose files 'twothirds testnet' writes.
type testnetConfig struct {
	replicas     int
	spares       int // further replicas that are not in the genesis
	out          string
	host         string
	hosts        []string // one for each replica, in place of host
	port         int      // replica i listens on port+i
	adminPort    int      // replica i serves its status on adminPort+i
	redisPort    int
	interval     uint64
	level        uint64
	initialData  string
	timeout      time.Duration  // timeout_min of the replicas
	redisTimeout time.Duration  // timeout of the gateway; 0 = default
	restore      *setup.Restore // nil unless the cluster is founded on a backup

	addresses   []configfile.Address // of the replicas, once they are written
	operatorKey string               // the path of that key, if the replicas list their clients
}

func testnetCommand() *cobra.Command {
	var c testnetConfig
	cmd := &cobra.Command{
		Use:   "testnet",
		Short: "Generate keys and configuration files for a new cluster",
		Example: "  twothirds testnet --replicas 4 --out net\n  twothirds node --config net/replica0/node.toml\n" +
			"  twothirds testnet --hosts a.example.com,b.example.com,c.example.com,d.example.com --out net",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := c.countReplicas(cmd); err != nil {
				return err
			}
			if err := c.write(); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), `wrote %[1]d replicas and a gateway to %[2]s
the key-value store:   twothirds node --config %[2]s/replica0/node.toml      (repeat for each replica)
                       twothirds gateway --config %[2]s/gateway/gateway.toml
                       redis-cli -p %[3]d set greeting hello
your own application:  ./myapp --config %[2]s/replica0/node.toml; see docs/application.md
`, c.replicas, quote.Shell(c.out), c.redisPort)
			for i := c.replicas; i < c.replicas+c.spares; i++ {
				fmt.Fprintf(cmd.OutOrStdout(), `a spare replica:       twothirds node --config %[1]s/replica%[2]d/node.toml --bootstrap
                       twothirds member add %[1]s/replica%[2]d/key.pem %[3]s --genesis %[1]s/genesis.toml --key %[1]s --apply%[4]s
`, quote.Shell(c.out), i, quote.Shell(string(c.addresses[i])), c.clientKeyFlag())
			}
			c.printClients(cmd.OutOrStdout())
			if len(c.hosts) > 0 {
				fmt.Fprintln(cmd.OutOrStdout(), "Move each replica's directory to its host. Keep no copy of its log: a replica that starts from one could contradict its votes.")
			}
			return nil
		},
	}
	c.declare(cmd)
	cli.InitialData(cmd, &c.initialData, "the cluster")
	_ = cmd.MarkFlagRequired("out")
	return cmd
}

// clientKeyFlag returns what an operator's command needs to be admitted.
func (c *testnetConfig) clientKeyFlag() string {
	if c.operatorKey == "" {
		return ""
	}
	return " --client-key " + quote.Shell(c.operatorKey)
}

// printClients says who may connect, if the replicas list their clients.
func (c *testnetConfig) printClients(w io.Writer) {
	if c.operatorKey == "" {
		return
	}
	fmt.Fprintf(w, "The replicas admit only the gateway and the operator. Add other clients to client_keys in each node.toml.\n"+
		"The operator's key may also download backups, with 'backup save --key'. Other commands take it as in:\n  twothirds status --genesis %s%s\n",
		quote.Shell(filepath.Join(c.out, "genesis.toml")), c.clientKeyFlag())
}

// declare declares the flags, which 'twothirds backup restore' has too.
func (c *testnetConfig) declare(cmd *cobra.Command) {
	f := cmd.Flags()
	cli.Number(cmd, &c.replicas, "replicas", 4, 1, portMax, "number of replicas; 3f+1 replicas tolerate f faults")
	cli.Number(cmd, &c.spares, "spares", 0, 0, portMax, "number of further replicas, which are not members until 'twothirds member' adds them")
	f.StringVar(&c.out, "out", "", "directory to create; it must not exist (required)")
	f.StringVar(&c.host, "host", "127.0.0.1", "host in every replica's address")
	cli.Words(cmd, &c.hosts, "hosts", "name or IP address of each replica's own host; each directory is then self-contained")
	cli.Number(cmd, &c.port, "port", 7600, 1, portMax, "port of the first replica on a host; further ones use the following ports")
	cli.Number(cmd, &c.adminPort, "admin-port", 7700, 1, portMax, "admin port of the first replica on a host; further ones use the following ports")
	cli.Number(cmd, &c.redisPort, "redis-port", 7379, 1, portMax, "port of the gateway")
	cli.Number(cmd, &c.interval, "interval", 128, 1, message.IntervalMax, "blocks between checkpoints")
	cli.Number(cmd, &c.level, "level", message.FoundingLevel, 0, message.FoundingLevel,
		"feature level of the first block; below 4, package state begins in edition 0, and release 0.9 can take part")
	cmd.MarkFlagsMutuallyExclusive("host", "hosts")
}

// countReplicas derives the number of replicas from --hosts, if that is given.
func (c *testnetConfig) countReplicas(cmd *cobra.Command) error {
	if !cmd.Flags().Changed("hosts") {
		return nil
	}
	if cmd.Flags().Changed("replicas") && c.replicas+c.spares != len(c.hosts) {
		return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--hosts lists %d hosts for %d replicas; list one for each, including spares", len(c.hosts), c.replicas+c.spares)}
	}
	c.replicas = max(len(c.hosts)-c.spares, 0)
	return nil
}

// layout checks the configuration, and returns the cluster that it describes.
func (c *testnetConfig) layout() (*setup.Testnet, error) {
	if c.replicas < 4 {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%d replicas cannot tolerate a fault; use at least 4 (7 to tolerate two faults)", c.replicas)}
	}
	t := &setup.Testnet{Dir: c.out, Spares: c.spares, Interval: c.interval, Level: uint32(c.level), TimeoutMin: c.timeout, Separate: len(c.hosts) > 0, Restore: c.restore}
	t.InitialData = c.initialData
	if err := c.place(t); err != nil {
		return nil, err
	}
	if _, err := os.Stat(c.out); err == nil {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%s already exists; choose another directory, because keys are never overwritten", c.out)}
	}
	return t, nil
}

// write creates the output directory with genesis.toml, a directory for each replica, and one for the gateway.
func (c *testnetConfig) write() error {
	t, err := c.layout()
	if err != nil {
		return err
	}
	dir := filepath.Join(c.out, "gateway")
	key, err := setup.NewKey(dir)
	if err != nil {
		return err
	}
	t.ClientKeys = []string{crypto.FormatPublic(key.Public())}
	if err := t.Write(); err != nil {
		return err
	}
	if err := t.ShareGenesis(dir); err != nil {
		return err
	}
	gw := gatewayFile{Genesis: t.GenesisPath(), Key: "key.pem", Listen: address("127.0.0.1", c.redisPort), Timeout: cmp.Or(c.redisTimeout, gatewayTimeout)}
	return setup.Write(filepath.Join(dir, "gateway.toml"), gw)
}

// place gives each replica its addresses. Replicas that share a host get consecutive ports.
func (c *testnetConfig) place(t *setup.Testnet) error {
	flag, hosts := "--hosts", c.hosts
	if !t.Separate {
		flag, hosts = "--host", slices.Repeat([]string{c.host}, c.replicas+c.spares)
	}
	sharing, most := make(map[string]int), 0
	for _, host := range hosts {
		host = strings.Trim(host, "[]") // an IPv6 address may be in brackets
		if _, err := setup.MemberAddress(string(address(host, c.port))); err != nil {
			return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("%s %q: expected a host name or an IP address that others can dial, without a port", flag, host)}
		}
		i := sharing[strings.ToLower(host)]
		sharing[strings.ToLower(host)], most = i+1, max(most, i+1)
		listen, admin := address(host, c.port+i), address("127.0.0.1", c.adminPort+i)
		if t.Separate && listen.Loopback() { // hosts such as 127.0.0.2 are on one machine
			admin = address(host, c.adminPort+i)
		}
		t.Listen, t.Admin = append(t.Listen, listen), append(t.Admin, admin)
	}
	c.addresses = t.Listen
	if t.Exposed() {
		c.operatorKey = t.OperatorKey()
	}
	return c.checkPorts(most)
}

// checkPorts checks the ports of a host that has this many replicas.
func (c *testnetConfig) checkPorts(all int) error {
	if all > max(c.port-c.adminPort, c.adminPort-c.port) || max(c.port, c.adminPort)+all > 1<<16 {
		return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("for %d replicas, the port ranges starting at --port %d and --admin-port %d overlap or exceed 65535; choose other ports", all, c.port, c.adminPort)}
	}
	for _, first := range []int{c.port, c.adminPort} {
		if c.redisPort >= first && c.redisPort < first+all {
			return &cli.ExitError{Code: cli.ExitUsage, Text: fmt.Sprintf("--redis-port %d is among the replicas' ports, %d to %d; choose another port", c.redisPort, first, first+all-1)}
		}
	}
	return nil
}

func address(host string, port int) configfile.Address {
	return configfile.Address(net.JoinHostPort(host, strconv.Itoa(port)))
}
