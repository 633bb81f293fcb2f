package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
	network "github.com/twothirds-bft/twothirds/transport/memory"
)

const (
	founders = 4
	joiner   = founders // the machine that may become a member later
	power    = 10
	opBytes  = 1 << 10
)

// settings are what a seed chooses once.
type settings struct {
	initialHeight int64
	persistEvery  int64 // heights; with 0 the application stores nothing
	snapshotEvery int64 // heights; 0 turns snapshots off
	prunes        bool  // Commit returns the highest retain_height that is safe
	emptyHash     bool  // the application reports an empty app hash
	keep          int64 // pbft.Config.KeepBytes
	emptyInterval time.Duration
	minInterval   time.Duration
	unpaced       int           // so many machines, from the first on, ignore minInterval
	unlimited     int           // so many machines, from the first on, neither limit nor price requests
	listDelay     time.Duration // until the application lists a snapshot
	writeDelay    time.Duration // until the engine writes one
	changes       bool          // the validators change
	rules         string
	latency       time.Duration // of each link between replicas
	heightTime    time.Duration // that a replica takes to execute a height
	attack        string        // or "" for none
	attackPause   time.Duration // between the attacker's moves
	burst         uint64        // proposals of each kind in a flood
}

// cluster is one run. One goroutine injects the faults and plays the operator.
type cluster struct {
	settings

	seed     uint64
	plan     *rand.Rand // chooses the settings and the faults
	genesis  message.Genesis
	chain    *chain.Genesis
	network  *network.Network
	machines []*machine
	began    time.Time

	ctx     context.Context // ends with the run
	cancel  context.CancelFunc
	workers sync.WaitGroup

	attacking atomic.Bool
	slowdown  atomic.Int64 // is added to heightTime

	mu      sync.Mutex
	chance  *rand.Rand // for all that depends on the order of goroutines
	failure string     // the first one
	trace   bytes.Buffer
	reached map[string]int
	agreed  map[string][32]byte
	txs     int
	fates   map[int]int64 // by ID: the height at which a transaction was acknowledged, or 0 if it must never be executed
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func newCluster(seed uint64) *cluster {
	rng := rand.New(rand.NewPCG(seed, 1))
	c := &cluster{
		seed: seed, plan: rng, chance: rand.New(rand.NewPCG(seed, 2)), reached: map[string]int{}, agreed: map[string][32]byte{}, fates: map[int]int64{},
		settings: settings{
			initialHeight: pick[int64](rng, 1, 1, 6, 1000), persistEvery: pick[int64](rng, 0, 1, 1, 3, 7), snapshotEvery: pick[int64](rng, 0, 3, 6, 6, 40, 1<<40),
			prunes: rng.IntN(3) > 0, emptyHash: rng.IntN(8) == 0, emptyInterval: pick(rng, 0, time.Second), changes: rng.IntN(3) == 0,
			listDelay: pick(rng, 0, 300*time.Millisecond), writeDelay: pick(rng, 0, 800*time.Millisecond),
			rules: pick(rng, fromGenesis, fromGenesis, oldRules, upgraded, forced), latency: pick(rng, 0, 0, 0, 2*time.Millisecond, 20*time.Millisecond),
			attack: pick(rng, append(attacks, "", "")...), attackPause: 300 * time.Millisecond, burst: 4,
		},
		genesis: message.Genesis{Name: "simulation", Interval: pick[message.Seq](rng, 4, 8), OpBytes: opBytes, Level: message.NewestLevel()},
	}
	c.minInterval, c.unpaced = pick(rng, 0, 0, 100*time.Millisecond, 400*time.Millisecond), pick(rng, 0, 0, 1, 2)
	c.unlimited = pick(rng, 0, 0, 2)
	if c.latency > 0 { // a height then takes more blocks
		c.genesis.Interval *= 2
	}
	if c.snapshotEvery > 0 {
		c.keep = 1
	}
	for i := range founders + 1 {
		m := &machine{c: c, id: i, key: c.key(i), member: i < founders}
		m.emptyApplication()
		c.machines = append(c.machines, m)
		if m.member {
			c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: m.key.Public(), Power: power})
		}
	}
	return c
}

// open prepares the parts that belong in the bubble.
func (c *cluster) open() {
	params := types.DefaultConsensusParams()
	params.Evidence.MaxBytes = 0 // it must not exceed max_bytes
	var err error
	if c.chain, err = chain.NewGenesis(&types.GenesisDoc{ChainID: "simulation", GenesisTime: time.Now(), InitialHeight: c.initialHeight, ConsensusParams: params}); err != nil {
		panic(err)
	}
	c.began = time.Now()
	c.logf("%+v", c.settings)
	c.connect()
}

// connect makes the network, and lets clients work until close.
func (c *cluster) connect() {
	c.network = network.NewNetwork()
	c.ctx, c.cancel = context.WithCancel(context.Background())
}

func (c *cluster) close() {
	c.cancel()
	for _, m := range c.machines {
		m.down(0)
		m.checkGrammar()
	}
	c.workers.Wait()
	time.Sleep(c.writeDelay)
}

func (c *cluster) key(i int) *crypto.PrivateKey {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], c.seed<<16+uint64(i))
	key, err := crypto.Generate(rand.NewChaCha8(seed))
	if err != nil {
		panic(err)
	}
	return key
}

func (c *cluster) rand(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chance.IntN(n)
}

// Write adds to the trace.
func (c *cluster) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.trace.Write(b)
}

func (c *cluster) logf(format string, args ...any) {
	fmt.Fprintf(c, "%7.3f %s\n", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

func (c *cluster) logger() *slog.Logger {
	if *logsFlag {
		return slog.New(slog.NewTextHandler(c, nil))
	}
	return slog.New(slog.DiscardHandler)
}

func (c *cluster) fail(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure == "" {
		c.failure = fmt.Sprintf(format, args...)
	}
}

func (c *cluster) failed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure != ""
}

// reach counts a fault or a path of recovery.
func (c *cluster) reach(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reached[what]++
}

func (c *cluster) count(what string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reached[what]
}

// note is like reach, and also adds to the trace.
func (c *cluster) note(m *machine, what string) {
	c.reach(what)
	c.logf("%v: %s", m, what)
}

// agree checks that all processes compute the same digest of something. It reports whether this one is the first.
func (c *cluster) agree(what string, digest [32]byte) bool {
	c.mu.Lock()
	first, known := c.agreed[what]
	c.agreed[what] = digest
	c.mu.Unlock()
	if known && first != digest {
		c.fail("%s differs between replicas, or between starts of one", what)
	}
	return !known
}

// crash cuts the power of some machines at the same moment.
func (c *cluster) crash(victims ...*machine) {
	if len(victims) == len(c.machines) {
		c.reach(reachAllCrash)
	}
	for _, m := range victims {
		if p := m.process.Load(); p != nil {
			p.kill()
		}
	}
}

// tear ends a log with a random prefix of its unsynced records.
func (c *cluster) tear(name string, log *memory.Log) {
	unsynced := log.Unsynced()
	keep := c.rand(unsynced + 1)
	log.Crash(keep)
	if keep < unsynced {
		c.reach("lost records of " + name)
	}
}

// await lets virtual time pass, with the operator at work, until done returns true. It returns false if the limit is
// reached first or the run has failed.
func (c *cluster) await(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end) && !c.failed(); time.Sleep(100 * time.Millisecond) {
		for _, m := range c.machines {
			m.tend()
		}
		synctest.Wait()
		c.admitJoiner()
		if done() {
			return true
		}
	}
	return false
}

func (c *cluster) pass(d time.Duration) { c.await(d, func() bool { return false }) }
