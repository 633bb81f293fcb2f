package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/founding"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Fetch says where to ask for epoch certificates. No source needs to be trusted, because they are verified (spec G11).
type Fetch struct {
	Key     crypto.Signer // with which to connect
	Via     string        // the address of a replica whose key is unknown
	Members bool          // also ask the known members
	Log     *slog.Logger  // for changes of addresses.toml; may be nil

	// Until, if it is set, says whether a history is long enough. Waiting, if it is set, is told why the fetch is not
	// finished, each time that the reason changes.
	Until   func(*message.Epochs) bool
	Waiting func(why string)
}

// fetcher is a running Fetch. Only the goroutine of Cluster.Fetch uses it, except for pinned.
type fetcher struct {
	Fetch
	cluster *Cluster
	net     *Links
	via     transport.Peer // the key that answers at Via, or zero before one has
	current bool           // a replica has said that it knows no later epoch

	// wrong says what is wrong with the answers of each source. A member may answer before it turns out to be at Via.
	wrong map[transport.Peer]string

	pinned atomic.Value // a copy of via for the transport, because no override may replace Via
}

// Fetch extends the history until a replica says that it knows no later epoch, and f.Until agrees. If ctx ends first,
// the error says why that did not happen.
func (c *Cluster) Fetch(ctx context.Context, f Fetch) error {
	x := &fetcher{Fetch: f, cluster: c, wrong: make(map[transport.Peer]string)}
	override := c.Override(f.Log)
	dial := TCP(f.Key, func(key transport.Peer) string {
		if key == x.pinned.Load() {
			return ""
		}
		return override(key)
	})
	var err error
	if x.net, err = dial.Connect(x.sources()); err != nil {
		return err
	}
	return errors.Join(x.run(ctx), x.net.Close())
}

func (x *fetcher) run(ctx context.Context) error {
	for told := ""; !x.current || x.Until != nil && !x.Until(x.cluster.Epochs); {
		changed := x.net.Changed()
		why := x.review()
		if why != "" && why != told && x.Waiting != nil {
			told = why
			x.Waiting(why)
		}
		select {
		case r := <-x.net.Inbox:
			x.handle(r.From, r.Message)
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", cmp.Or(why, x.Via+" does not answer"), context.Cause(ctx))
		}
	}
	return nil
}

func (x *fetcher) sources() map[transport.Peer]string {
	all := make(map[transport.Peer]string)
	for key, address := range x.cluster.Members {
		if x.Members && key != x.Key.Public() {
			all[key] = address
		}
	}
	all[x.via] = x.Via
	return all
}

// review returns the state of the link to Via in words, or "" if nothing is known yet. The transport dials only known
// keys, so the first attempt there fails, and shows which key to expect.
func (x *fetcher) review() string {
	link, _ := x.net.Link(x.via)
	other, mismatch := errors.AsType[*transport.IdentityError](link.LastErr)
	switch {
	case link.Connected && x.wrong[x.via] != "":
		return x.complaint()
	case x.current && (link.Connected || link.LastErr == nil):
		return fmt.Sprintf("the cluster is in epoch %d", x.cluster.Epochs.Epoch())
	case link.Connected || link.LastErr == nil:
		return ""
	case mismatch && other.Peer == x.Key.Public():
		return x.Via + " is a process with the same key as this one"
	case mismatch:
		delete(x.wrong, x.via)
		x.via = other.Peer
		x.pinned.Store(x.via)
		_ = x.net.SetMembers(x.sources()) // fails only for the own key
		return x.complaint()
	case errors.Is(link.LastErr, crypto.ErrSigner):
		return fmt.Sprintf("no connection to %s: %v", x.Via, link.LastErr)
	case errors.Is(link.LastErr, transport.ReasonNotAdmitted):
		return x.Via + " accepts only members and the clients in its client_keys"
	case errors.Is(link.LastErr, syscall.ECONNREFUSED):
		return "nothing listens at " + x.Via
	}
	if reason, ok := errors.AsType[transport.Reason](link.LastErr); ok {
		return fmt.Sprintf("no connection to %s: %s", x.Via, reason.String())
	}
	return "no connection to " + x.Via
}

// complaint returns what is wrong with the answers from Via, or "".
func (x *fetcher) complaint() string {
	if x.wrong[x.via] == "" {
		return ""
	}
	return x.Via + " " + x.wrong[x.via]
}

func (x *fetcher) handle(from transport.Peer, m message.Message) {
	history, wrong := x.cluster.Epochs, ""
	switch m := m.(type) {
	case nil:
		delete(x.wrong, from) // it may be another process than before
		x.net.Tell(from, &message.Hello{Cluster: history.Cluster()})
		x.net.Tell(from, &message.FetchEpoch{Epoch: history.Epoch()})
	case *message.Hello:
		if m.Cluster != history.Cluster() {
			wrong = fmt.Sprintf("belongs to cluster %v, but %s is of cluster %v", m.Cluster.Hex(), x.cluster.GenesisFile, history.Cluster().Hex())
			wrong += founding.Others(x.cluster.Genesis).Advice(m.Cluster)
		}
		if message.OtherInitialData(m.Cluster, history.Cluster()) {
			wrong += ", which has other initial data; copy initial_data from a member's genesis"
		}
	case *message.EpochStatus:
		ask, err := x.cluster.Follow(m)
		if x.wrong[from] != "" {
			return
		}
		if err != nil {
			wrong = "sent a certificate that is not valid for " + x.cluster.GenesisFile
			break
		}
		x.current = ask == nil
		if ask != nil {
			x.net.Tell(from, ask)
		}
	}
	if wrong != "" {
		x.wrong[from] = wrong
	}
}
