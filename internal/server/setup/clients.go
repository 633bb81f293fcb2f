package setup

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// Clients holds the settings that decide which clients may connect to a replica.
type Clients struct {
	Keys   map[transport.Peer]bool // nil allows any key; never modified
	Backup map[transport.Peer]bool // the keys that may download backups; never modified
	Wanted int                     // the configured connection limit
	Limit  int                     // Wanted, or less if the process may not open that many files
	named  bool                    // node.toml has one of the settings that restrict clients
	anyKey bool                    // node.toml has allow_any_client
}

// readClients reads the client settings. The default connection limit is the number of sessions in the genesis.
func readClients(says *NodeFile, sessions int, about *configfile.TOML) Clients {
	c := Clients{Keys: readClientKeys(says, about), Backup: readKeyList("backup_keys", says.BackupKeys, about)}
	c.Wanted = cmp.Or(says.MaxClients, max(sessions, transport.Limits{}.WithDefaults().ClientsMax))
	c.Limit, c.named = min(c.Wanted, limits.Descriptors().Clients), c.Keys != nil || says.MaxClients > 0
	c.anyKey = says.AnyClient
	if c.anyKey && c.Keys != nil {
		about.Wrong("allow_any_client", "allow_any_client contradicts client_keys and client_keys_dir; remove it to admit only the listed clients, or remove the list")
	}
	return c
}

// checkExposure returns an error if a replica at an address would admit strangers although its operator has not said so.
func (c Clients) checkExposure(address string) error {
	if c.Keys != nil || c.anyKey || !exposed(address) {
		return nil
	}
	return errExposed
}

var errExposed = errors.New("the replica listens beyond loopback, and node.toml does not say who may connect; " +
	"list the clients' public keys in client_keys or client_keys_dir, or set allow_any_client = true to let anybody send operations and queries")

// exposed reports whether other machines can reach a listener at an address. The empty address stands for no listener.
func exposed(address string) bool {
	return address != "" && !configfile.Address(address).Loopback()
}

// admit returns the function for SetClients.
func (c Clients) admit() func(transport.Peer) bool {
	if c.Keys == nil {
		return nil
	}
	return func(key transport.Peer) bool { return c.Keys[key] || c.Backup[key] }
}

// Allowed describes the keys that may connect.
func (c Clients) Allowed() string {
	if c.Keys == nil {
		return "any key"
	}
	return fmt.Sprintf("%d listed", len(c.Keys))
}

// clientSetter is an endpoint whose clients can be restricted while it runs.
type clientSetter interface {
	SetClients(admit func(transport.Peer) bool, limit int) error
}

// gate holds the settings that a reload can change, which outlive restarts of the replica within the process.
type gate struct {
	reloading sync.Mutex // held for a whole reload and while an endpoint is made; locked before mu

	mu       sync.Mutex
	clients  Clients
	endpoint clientSetter // nil before the first start, or if the endpoint cannot be restricted
	foreign  bool         // the program's own Connect made the endpoint
	avoid    []message.ReplicaID
	replica  *pbft.Replica // that was started last, or nil
	log      *slog.Logger
	public   string // an address beyond loopback that the replica has tried to listen on, or ""
}

var errUnrestricted = errors.New("client_keys, client_keys_dir and max_clients need an endpoint with a SetClients method, " +
	"but the endpoint from Config.Connect has none; remove these settings, or use transport.Config.Admit")

// expose checks that the replica may listen on an address. Later reloads must then keep that true.
func (g *gate) expose(address string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.clients.checkExposure(address); err != nil {
		return err
	}
	if exposed(address) {
		g.public = address
	}
	return nil
}

// Clients returns the current settings for clients.
func (n *Node) Clients() Clients {
	n.gate.mu.Lock()
	defer n.gate.mu.Unlock()
	return n.gate.clients
}

// allowBackup returns a function that allows the current backup_keys, and the keys that own allows unless it is nil.
func (n *Node) allowBackup(own func(transport.Peer) bool) func(transport.Peer) bool {
	return func(key transport.Peer) bool { return n.Clients().Backup[key] || own != nil && own(key) }
}

// knownClient is like allowBackup for the listed clients.
func (n *Node) knownClient(own func(transport.Peer) bool) func(transport.Peer) bool {
	return func(key transport.Peer) bool { return n.Clients().Keys[key] || own != nil && own(key) }
}

// Connect returns the function that makes the replica's endpoint on l, with the current settings for clients.
func (n *Node) Connect(l net.Listener) func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
	return func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		g := &n.gate
		g.mu.Lock()
		defer g.mu.Unlock()
		// The endpoint accepts connections immediately, so Admit enforces the list until SetClients takes over. A
		// reload can replace only the list given to SetClients.
		var handedOver atomic.Bool
		listed := g.clients.admit()
		admit := func(key transport.Peer) bool { return listed == nil || handedOver.Load() || listed(key) }
		cfg := tcp.Config{Listener: l, Config: transport.Config{
			Members: n.Members, Override: n.Override(g.log), Handler: h, OnUp: up,
			Admit: admit, Limits: transport.Limits{ClientsMax: g.clients.Limit},
		}}
		cfg.Key, cfg.Signer = signing.ForTLS(n.signer)
		cfg.PendingMax = limits.Descriptors().Handshakes
		e, err := tcp.New(cfg)
		if err != nil {
			return nil, err
		}
		if err := e.SetClients(listed, 0); err != nil {
			return nil, errors.Join(err, e.Close())
		}
		handedOver.Store(true)
		g.endpoint, g.foreign = e, false
		if m, ok := l.(*movable); ok {
			return moving{e, m}, nil
		}
		return e, nil
	}
}

// gated returns a function that calls c and applies the settings for clients, unless c has done so with Node.Connect.
func (n *Node) gated(c connect, log *slog.Logger) connect {
	return func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		g := &n.gate
		g.reloading.Lock()
		defer g.reloading.Unlock()
		g.mu.Lock()
		g.endpoint, g.foreign, g.log = nil, true, log
		g.mu.Unlock()
		e, err := c(h, up)
		if err != nil || missing(e) {
			return e, err
		}
		g.mu.Lock()
		if g.foreign {
			g.endpoint, _ = e.(clientSetter)
			err = g.apply(g.clients)
		}
		g.mu.Unlock()
		if err != nil {
			return nil, errors.Join(&configfile.Error{File: n.File, What: err.Error()}, e.Close())
		}
		n.warnOfLimit()
		return e, nil
	}
}

// apply makes c the current settings. A program's own endpoint keeps its settings as long as node.toml has none. g.mu
// is held.
func (g *gate) apply(c Clients) (err error) {
	if err := c.checkExposure(g.public); err != nil {
		return err
	}
	switch {
	case g.foreign && !c.named && !g.clients.named:
	case g.endpoint != nil:
		err = g.endpoint.SetClients(c.admit(), c.Limit)
	case g.foreign:
		err = errUnrestricted
	}
	if err == nil {
		g.clients = c
	}
	return err
}

// warnOfLimit warns if the connection limit was lowered.
func (n *Node) warnOfLimit() {
	g := &n.gate
	g.mu.Lock()
	c, log := g.clients, g.logger()
	g.mu.Unlock()
	if c.Limit < c.Wanted {
		log.Warn("connection limit lowered to fit the limit on open files; raise ulimit -n or lower max_clients", "wanted", c.Wanted, "max_clients", c.Limit)
	}
}

func (g *gate) logger() *slog.Logger { return cmp.Or(g.log, slog.Default()) }

// Reload reads the settings for clients and avoid again, and disconnects the clients that are no longer allowed.
// If it fails, the settings stay as they were. It logs the outcome. It may be called at any time.
func (n *Node) Reload() error {
	g := &n.gate
	g.reloading.Lock()
	defer g.reloading.Unlock()
	var says NodeFile
	var c Clients
	about, err := Read(n.File, nodeRules, &says)
	if err == nil {
		c = readClients(&says, n.Genesis.Sessions, about)
		n.checkNewAvoid(says.Avoid, about)
		err = about.Err()
	}
	g.mu.Lock()
	if err == nil {
		err = g.apply(c)
	}
	if err == nil {
		g.setAvoid(says.Avoid)
	}
	log := g.logger()
	g.mu.Unlock()
	if err != nil {
		log.Error("reload failed; keeping the previous settings", "err", err)
		return err
	}
	log.Info("client settings reloaded", "client_keys", c.Allowed(), "max_clients", c.Limit, "backup_keys", len(c.Backup), "avoid", says.Avoid)
	n.warnOfLimit()
	return nil
}

// nodes maps each replica that Node.Start has started to its Node, until it stops.
var nodes sync.Map

func (n *Node) register(r *pbft.Replica) {
	nodes.Store(r, n)
	go func() {
		<-r.Done()
		nodes.Delete(r)
	}()
}

// NodeOf returns the Node that started a replica, or nil if there is none or the replica has stopped.
func NodeOf(r *pbft.Replica) *Node {
	v, _ := nodes.Load(r)
	n, _ := v.(*Node)
	return n
}
