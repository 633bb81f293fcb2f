package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/cometbft/cometbft/types"
	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/home"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const testnetHelp = `Generate the keys and configuration files of a new cluster on this machine, and a genesis.json whose validators
are its members. A single replica is for development: it tolerates no fault, and needs no gateway.

To use the validators of a chain that you have set up for CometBFT, name the priv_validator_key.json of each with
--validator-key, and the chain's genesis.json with --genesis. The replicas get these keys in the same order, and the
powers that genesis.json lists. If InitChain returns the validators, as with the gentxs of a Cosmos SDK chain, give
their powers with --power.`

const portMax = 1<<16 - 1

// testnetFlags are the flags of the command testnet.
type testnetFlags struct {
	out, genesis, keep       string
	replicas, spares         int
	port, adminPort, rpcPort int
	interval                 uint64
	keyFiles                 []string
	powers                   []int64
}

func testnetCommand() *cobra.Command {
	var t testnetFlags
	cmd := &cobra.Command{
		Use:        "testnet",
		SuggestFor: []string{"init"},
		Short:      "Generate keys and configuration files for a new cluster",
		Long:       testnetHelp,
		Example: "  twothirds-abci testnet --out net\n" +
			"  twothirds-abci testnet --out net --genesis node0/config/genesis.json \\\n" +
			"      --validator-key=node{0,1,2,3}/config/priv_validator_key.json",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := notNegative(cmd, "spares"); err != nil {
				return err
			}
			t.replicas = cmp.Or(len(t.keyFiles), t.replicas)
			if t.replicas == 1 && t.spares == 0 && !cmd.Flags().Changed("rpc-port") {
				t.rpcPort = int(netip.MustParseAddrPort(clientAddress).Port())
			}
			engine, err := t.layout()
			if err != nil {
				return usage(err)
			}
			net, err := t.write(engine)
			if err != nil {
				return usage(err)
			}
			t.printNext(cmd.OutOrStdout(), net, engine)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&t.out, "out", "", "directory to create; it must not exist (required)")
	f.IntVar(&t.replicas, "replicas", 4, "number of replicas; 3f+1 replicas tolerate f faults, and 1 is for development")
	f.IntVar(&t.spares, "spares", 0, "number of further replicas, which are not members until 'twothirds member' adds them")
	f.IntVar(&t.port, "port", 7600, "port of the first replica; further ones use the following ports")
	f.IntVar(&t.adminPort, "admin-port", 7700, "admin port of the first replica; further ones use the following ports")
	f.IntVar(&t.rpcPort, "rpc-port", 7800, "JSON-RPC port of the first replica in the commands that are printed; a single replica defaults to 26657")
	f.Uint64Var(&t.interval, "interval", 128, "blocks between checkpoints")
	f.StringVar(&t.keep, "keep", "0", "amount of log that compaction retains, such as 1GiB; 0 = never compact")
	f.StringArrayVar(&t.keyFiles, "validator-key", nil, "priv_validator_key.json of the next replica; repeat it for each (default: new keys)")
	f.StringVar(&t.genesis, "genesis", "", "genesis.json to copy (default: a new one)")
	f.Int64SliceVar(&t.powers, "power", nil, "voting power of each replica, or one for all (default: as in --genesis, or 1)")
	markRequired(cmd, "out")
	cmd.MarkFlagsMutuallyExclusive("replicas", "validator-key")
	return cmd
}

// layout checks the flags, and returns the cluster that they describe.
func (t *testnetFlags) layout() (engine twothirds.Testnet, err error) {
	keep, err := humanize.ParseBytes(t.keep)
	tooFew := t.replicas < 4 && t.replicas != 1
	switch {
	case err != nil || keep > math.MaxInt64:
		return engine, fmt.Errorf("--keep %q: expected a size such as 512MiB or 1GiB", t.keep)
	case tooFew && len(t.keyFiles) > 0:
		return engine, fmt.Errorf("a cluster needs at least 4 validators to tolerate a fault, but --validator-key names %d; name the others too, "+
			"or leave out --validator-key and --genesis, and copy your chain_id and app_state into the new genesis.json", t.replicas)
	case tooFew:
		return engine, fmt.Errorf("%d replicas cannot tolerate a fault; use at least 4 (7 to tolerate two faults), or 1 for development", t.replicas)
	case t.interval < 1 || t.interval > message.IntervalMax:
		return engine, fmt.Errorf("--interval is %d, but must be from 1 to %d", t.interval, message.IntervalMax)
	}
	if err := t.checkPorts(); err != nil {
		return engine, err
	}
	engine = twothirds.Testnet{Spares: t.spares, Interval: message.Seq(t.interval), KeepBytes: int64(keep)}
	for i := range t.replicas + t.spares {
		engine.Addresses, engine.Admin = append(engine.Addresses, local(t.port+i)), append(engine.Admin, local(t.adminPort+i))
	}
	if engine.Keys, err = t.readKeys(); err != nil {
		return engine, err
	}
	engine.Powers, err = t.choosePowers(engine.Keys)
	return engine, err
}

func local(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func (t *testnetFlags) checkPorts() error {
	all := min(t.replicas, portMax) + min(t.spares, portMax)
	first := slices.Sorted(slices.Values([]int{t.port, t.adminPort, t.rpcPort}))
	if first[0] < 1 || first[1]-first[0] < all || first[2]-first[1] < all || portMax-first[2] < all-1 {
		return fmt.Errorf("for %d replicas, the port ranges starting at --port %d, --admin-port %d and --rpc-port %d overlap or are not within 1 to %d; choose other ports",
			all, t.port, t.adminPort, t.rpcPort, portMax)
	}
	return nil
}

func (t *testnetFlags) readKeys() (keys []*crypto.PrivateKey, err error) {
	for _, file := range t.keyFiles {
		key, err := home.ReadKey(file)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(keys, func(k *crypto.PrivateKey) bool { return k.Public() == key.Public() }); i >= 0 {
			return nil, fmt.Errorf("%s and %s hold the same key; each replica needs its own", t.keyFiles[i], file)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// choosePowers returns the power of each member, or nil if all have the default. --power takes precedence over
// genesis.json, as the validators that InitChain returns do.
func (t *testnetFlags) choosePowers(keys []*crypto.PrivateKey) (powers []uint64, err error) {
	if t.genesis != "" {
		if len(keys) == 0 {
			return nil, errors.New("--genesis needs the keys of its validators; name each priv_validator_key.json with --validator-key")
		}
		genesis, err := home.ReadGenesis(t.genesis)
		if err != nil {
			return nil, err
		}
		if len(t.powers) == 0 {
			return t.listedPowers(genesis.Doc.Validators, keys)
		}
	}
	given := t.powers
	if len(given) == 1 {
		given = slices.Repeat(given, t.replicas)
	}
	if len(given) > 0 && (len(given) != t.replicas || slices.Min(given) < 1) {
		return nil, fmt.Errorf("--power is %v for %d replicas; give a positive number for each, or one for all", t.powers, t.replicas)
	}
	for _, power := range given {
		powers = append(powers, uint64(power))
	}
	return powers, nil
}

func (t *testnetFlags) listedPowers(validators []types.GenesisValidator, keys []*crypto.PrivateKey) (powers []uint64, err error) {
	if len(validators) == 0 {
		return nil, fmt.Errorf("%s lists no validators, so give the powers that InitChain returns with --power; "+
			"the Cosmos SDK divides the stake in each gentx by 1000000 by default", t.genesis)
	}
	for i, key := range keys {
		at := slices.IndexFunc(validators, func(v types.GenesisValidator) bool { return crypto.PublicKey(v.PubKey.Bytes()) == key.Public() })
		if at < 0 {
			return nil, fmt.Errorf("the key in %s is not among the validators in %s; name only their keys", t.keyFiles[i], t.genesis)
		}
		powers = append(powers, uint64(validators[at].Power))
	}
	if len(keys) != len(validators) {
		return nil, fmt.Errorf("%s lists %d validators, but --validator-key names only %d; name the keys of all", t.genesis, len(validators), len(keys))
	}
	return powers, nil
}

func (t *testnetFlags) write(engine twothirds.Testnet) (net testnet.Net, err error) {
	if t.genesis != "" {
		net, err = testnet.WriteFor(t.out, engine, t.genesis)
	} else {
		net, err = testnet.Write(t.out, engine)
	}
	if err != nil {
		return "", err
	}
	return net, durable.SyncTree(t.out)
}

// printNext prints the commands that start the cluster.
func (t *testnetFlags) printNext(w io.Writer, net testnet.Net, engine twothirds.Testnet) {
	node := func(i int) string {
		command := fmt.Sprintf("twothirds-abci node --config %s --genesis %s --app kvstore --rpc %s",
			quote.Shell(net.Node(i)), quote.Shell(net.Genesis()), local(t.rpcPort+i))
		if engine.KeepBytes > 0 {
			command += " --snapshot-interval 1000000000"
		}
		return command
	}
	if t.replicas == 1 {
		fmt.Fprintf(w, "wrote 1 replica and genesis.json to %s\nIt is for development, and tolerates no fault.\nStart it. ", t.out)
	} else {
		fmt.Fprintf(w, "wrote %d replicas and genesis.json to %s\nStart each replica. ", t.replicas, t.out)
	}
	fmt.Fprintln(w, "For your own application, replace kvstore by the address of its socket:")
	var replicas []string
	for i := range t.replicas {
		fmt.Fprintf(w, "  %s\n", node(i))
		replicas = append(replicas, fmt.Sprintf("%d=%s", i, local(t.rpcPort+i)))
	}
	if engine.KeepBytes > 0 {
		fmt.Fprintln(w, "If the application makes snapshots, set --snapshot-interval to its own interval.")
	}
	address := local(t.rpcPort)
	if t.replicas > 1 {
		fmt.Fprintf(w, "Start a gateway:\n  twothirds-abci gateway --genesis %s --replicas %s\n", quote.Shell(net.EngineGenesis()), strings.Join(replicas, ","))
		address = clientAddress
	}
	fmt.Fprintf(w, "Commit a transaction:\n  curl '%s/broadcast_tx_commit?tx=\"name=ada\"'\n", address)
	for i := t.replicas; i < t.replicas+t.spares; i++ {
		fmt.Fprintf(w, "Start a spare replica, which waits until it is added (docs/abci.md):\n  %s --bootstrap\n", node(i))
	}
}
