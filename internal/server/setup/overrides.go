package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/transport"
)

// overridesFile is the content of addresses.toml. It names members by key, which a program can use before it knows the
// member's id, and which never matches a successor or a member of a restored cluster.
//
// Replicas, gateways, the commands and twothirds.Dial read the file. A program that creates its own endpoint sets
// transport.Config.Override instead. Overrides need no quorum and are never recorded. A wrong one cannot lead to an
// impostor, because keys authenticate the links.
type overridesFile struct {
	Members []overriddenMember `toml:"member"`
}

// overriddenMember is one table of addresses.toml. The comments of its fields are rows in docs/configuration.md.
type overriddenMember struct {
	// The member's whole public key, as `twothirds member list` prints it. Required.
	Key string `toml:"key"`
	// The address to dial. A change leaves established connections open. A replica without `listen` also listens on its
	// own override, from its next start or `member move`. Required.
	Address configfile.Address `toml:"address"`
}

// OverridesFile returns the path of the addresses.toml beside the genesis, or of the cluster's own file if there is one.
// Clusters can share the former, because its entries name keys.
func (c *Cluster) OverridesFile() string {
	shared, own := genesis.Beside(c.GenesisFile, "addresses.toml")
	if genesis.Exists(own) {
		return own
	}
	return shared
}

// readOverrides reads an addresses.toml. A file that does not exist overrides nothing.
func readOverrides(path string) (map[transport.Peer]string, error) {
	overrides := make(map[transport.Peer]string)
	b, err := configfile.Open(path, configfile.Small)
	if errors.Is(err, fs.ErrNotExist) {
		return overrides, nil
	}
	if err != nil {
		return nil, err
	}
	var f overridesFile
	about, err := configfile.ReadTOML(path, b, configfile.Rules{"member.key": configfile.Need, "member.address": configfile.Need}, &f)
	if err != nil {
		return nil, err
	}
	for i, m := range f.Members {
		at := fmt.Sprintf("member[%d]", i)
		key, err := crypto.ReadPublic(m.Key)
		if err != nil {
			about.Wrong(at+".key", "key: %v", err)
		} else if overrides[key] != "" {
			about.Wrong(at+".key", "this key is listed twice; give each member one address")
		}
		if overrides[key], err = MemberAddress(string(m.Address)); err != nil {
			about.Wrong(at+".address", "%v", err)
		}
	}
	return overrides, about.Err()
}

// MemberAddress checks and normalizes an address at which a member is to be dialled.
func MemberAddress(text string) (string, error) {
	a, err := configfile.ParseAddress(text)
	if err == nil && (a.Host() == "" || addrbook.Check(string(a)) != nil) {
		err = errors.New("expected the HOST:PORT at which the other members reach the replica")
	}
	if err != nil {
		return "", fmt.Errorf("address %q: %w", text, err)
	}
	return string(a), nil
}

// AddressOf returns the address at which this process dials a member.
func (c *Cluster) AddressOf(key transport.Peer) string {
	return transport.Link{Dialled: c.Members[key], Override: c.Overrides[key]}.Target()
}

// OverrideNotes returns a sentence for each override, so that an operator notices those that are outdated.
func (c *Cluster) OverrideNotes() (notes []string) {
	if len(c.Overrides) == 0 {
		return nil
	}
	file := filepath.Base(c.OverridesFile())
	for key, override := range c.Overrides {
		id, _ := c.Find(key)
		note := fmt.Sprintf("%s has replica %d at %+q", file, id, override)
		switch address, member := c.Members[key]; {
		case !member:
			note = fmt.Sprintf("%s lists key %s, which is not a member's in epoch %d. Another cluster may need it.", file, crypto.FormatPublic(key), c.Epochs.Epoch())
		case address == override:
			note += ", which is also its address without that entry."
		default:
			note += fmt.Sprintf(", in place of %+q.", address)
		}
		notes = append(notes, note)
	}
	slices.Sort(notes)
	return notes
}

// ReloadOverrides reads addresses.toml again. If it fails, nothing changes.
func (c *Cluster) ReloadOverrides() error {
	overrides, err := readOverrides(c.OverridesFile())
	if err == nil {
		c.Overrides = overrides
	}
	return err
}

// Override returns a function for transport.Config.Override, which follows changes of addresses.toml and logs them. While
// the file is invalid, the previous overrides stay. log may be nil.
func (c *Cluster) Override(log *slog.Logger) func(transport.Peer) string {
	w := &overrideWatcher{cluster: *c, log: cmp.Or(log, slog.Default()), overrides: c.Overrides, readAt: clock.System().Now()}
	return w.lookup
}

// overridesMaxAge is how old the overrides may be before a lookup has them read again.
const overridesMaxAge = clock.Second

// overrideWatcher caches an addresses.toml. It reads in the background, so that a hanging file system delays no link,
// and only after a lookup, so that it need not be closed.
type overrideWatcher struct {
	cluster Cluster
	log     *slog.Logger
	failure string // the error that was logged last; only read uses it

	mu        sync.Mutex
	overrides map[transport.Peer]string // only read replaces it
	readAt    clock.Instant
	reading   bool
}

func (w *overrideWatcher) lookup(key transport.Peer) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.reading && clock.System().Now().Sub(w.readAt) >= overridesMaxAge {
		w.reading = true
		go w.read()
	}
	return w.overrides[key]
}

func (w *overrideWatcher) read() {
	path := w.cluster.OverridesFile()
	overrides, err := readOverrides(path)
	switch {
	case err == nil && (w.failure != "" || !maps.Equal(overrides, w.overrides)):
		w.failure = ""
		w.log.Info("address overrides reloaded", "file", path, "overrides", len(overrides))
	case err != nil && err.Error() != w.failure:
		w.failure = err.Error()
		w.log.Error("cannot read the address overrides; keeping the previous ones", "err", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reading, w.readAt = false, clock.System().Now()
	if err == nil {
		w.overrides = overrides
	}
}
