package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// CheckUsage is the help of the flag --check.
const CheckUsage = "validate the configuration, print every effective setting and exit"

// Facts lists the settings of a configuration, in the order of their importance.
type Facts [][2]string

// Add adds a line.
func (f *Facts) Add(name, format string, args ...any) {
	*f = append(*f, [2]string{name, quote.Line(fmt.Sprintf(format, args...))})
}

// AddCluster adds the settings of the genesis, and the newest known members.
func (f *Facts) AddCluster(c *setup.Cluster) error {
	g, members := c.Genesis, c.Epochs.Members()
	f.Add("cluster", "%q, id %v", g.Name, c.Epochs.Cluster().Hex())
	f.Add("genesis", "%s", c.GenesisFile)
	limits, err := session.Config{}.Agreed(&g)
	if err != nil {
		return err
	}
	limits = session.New(limits).Config()
	f.Add("sessions", "%d, with up to %d requests in flight in each", limits.Sessions, limits.Window)
	f.Add("initial level", "%d", g.Level)
	f.Add("known epoch", "%d", members.Epoch())
	f.Add("members", "%s", Tolerance(members))
	for _, m := range members.List() {
		f.Add(fmt.Sprintf("replica %d", m.ID), "%s, key %s, power %d", c.AddressOf(m.Key), crypto.FormatPublic(m.Key), m.Power)
	}
	for _, mistake := range undialable(c) {
		f.Add("warning", "%s", mistake)
	}
	for _, note := range c.OverrideNotes() {
		f.Add("override", "%s", note)
	}
	for _, weakness := range plan.Weaknesses(members) {
		f.Add("warning", "%s", weakness)
	}
	if g.Unsigned {
		f.Add("warning", "clients do not sign requests, so a Byzantine primary could impersonate any client")
	}
	return nil
}

// undialable describes each member's address that no other machine can dial.
func undialable(c *setup.Cluster) (mistakes []string) {
	for _, m := range c.Epochs.Members().List() {
		if err := addrbook.Check(c.AddressOf(m.Key)); err != nil {
			mistakes = append(mistakes, fmt.Sprintf("replica %d: %v", m.ID, err))
		}
	}
	return mistakes
}

// addWarnings adds the mistakes in a genesis that show only together with a replica's own files.
func (f *Facts) addWarnings(n *setup.Node, settings *setup.Effective) {
	if settings.HoldLevel || settings.BlockBudget {
		f.Add("warning", "hold_level and block_budget have no effect, because every cluster rises to feature level 3 by itself; remove them")
	}
	if settings.Alone {
		f.Add("warning", "upgrade_without_others is set, so an upgrade can begin without the last members and stop them; "+
			"remove it unless an upgrade waits for a member that is gone")
	}
	if n.HasLogOfOtherCluster() {
		f.Add("warning", "the log was created with another genesis; see 'Correct a wrong genesis' in docs/configuration.md")
	}
}

// Tolerance says how many members there are, and how many may be faulty.
func Tolerance(members *message.Members) string {
	q := members.Quorums()
	if slices.ContainsFunc(members.List(), func(m message.Member) bool { return m.Power != 1 }) {
		return fmt.Sprintf("%d with power %d, of which %d may be faulty", q.Len(), q.Total(), q.F())
	}
	return fmt.Sprintf("%d, of which %d may be faulty", q.Len(), q.F())
}

// addClients adds the settings for client connections.
func (f *Facts) addClients(n *setup.Node) {
	c, more := n.Clients(), ""
	switch {
	case n.Settings.ClientKeysDir != "":
		more = fmt.Sprintf(", including those in %s", n.Settings.ClientKeysDir)
	case n.Settings.AnyClient:
		more = ", because allow_any_client is set"
	}
	f.Add("client keys", "%s%s", c.Allowed(), more)
	more = ""
	if c.Limit < c.Wanted {
		more = fmt.Sprintf(" (%d would need a higher ulimit -n)", c.Wanted)
	}
	f.Add("max clients", "%d%s", c.Limit, more)
	f.Add("backup keys", "%d listed", len(c.Backup))
}

// AddAdmin adds the admin address and who can read it. It returns an error if the certificates are unusable.
func (f *Facts) AddAdmin(file string, s adminserver.Settings) error {
	if s.Address == "" {
		f.Add("admin", "none")
		return nil
	}
	if _, err := s.TLS(); err != nil {
		return Usage(&configfile.Error{File: file, What: err.Error()})
	}
	scheme, who := "http", "anyone who can connect"
	if s.Cert != "" {
		scheme = "https"
	}
	if s.ClientCA != "" {
		who = "clients with a certificate; the health checks need none"
	} else if s.Address.Loopback() {
		who = "this machine"
	}
	f.Add("admin", "%s://%s, for %s", scheme, s.Address, who)
	return nil
}

// Print says that a file is valid, and prints the lines.
func (f *Facts) Print(w io.Writer, file string) {
	fmt.Fprintf(w, "%s is valid.\n", file)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, fact := range *f {
		fmt.Fprintf(table, "%s\t%s\n", fact[0], fact[1])
	}
	_ = table.Flush()
}

// PrintSettings prints the effective settings of a file, and those of its genesis.
func PrintSettings(w io.Writer, file, settings, genesisFile string) error {
	var g genesis.File
	if _, err := setup.Read(genesisFile, nil, &g); err != nil {
		return Usage(err)
	}
	fmt.Fprintf(w, "\n# Effective settings of %s\n%s", file, settings)
	fmt.Fprintf(w, "\n# Effective settings of %s (do not add defaults to that file: they would change the cluster id)\n%s", genesisFile, setup.Settings(g))
	return nil
}

// addReplica adds the settings of a node.toml.
func (f *Facts) addReplica(n *setup.Node, settings *setup.Effective, appDir string) error {
	if n.Joining() {
		f.Add("this replica", "joins through %s, once key %s is a member", n.Settings.Join, crypto.FormatPublic(n.Public))
	} else {
		f.Add("this replica", "%d", n.Settings.Self)
	}
	if !slices.Contains(settings.Unused, "listen") {
		f.Add("listens on", "%s", cmp.Or(n.Address(), "the address with which it is added"))
	}
	f.addClients(n)
	if err := f.AddAdmin(n.File, n.Settings.AdminSettings()); err != nil {
		return err
	}
	f.Add("key", "%s", cmp.Or(string(n.Settings.Key), "no file, so 'twothirds node' cannot run this replica; a program must pass the signer of "+crypto.FormatPublic(n.Public)))
	state := ""
	if names, err := os.ReadDir(string(n.Settings.Log)); err != nil || len(names) == 0 {
		state = " (not found: use --bootstrap if this replica has never run, or --learn if it lost its log, and then replace it: see docs/members.md)"
	}
	f.Add("log", "%s%s", n.Settings.Log, state)
	if appDir != "" {
		f.Add("application", "%s", appDir)
	}
	if settings.Keep == 0 {
		f.Add("keep", "0 (the log is never compacted)")
	} else {
		f.Add("keep", "%s of log after compaction", BytesOf(int64(settings.Keep)))
	}
	if err := f.AddCluster(&n.Cluster); err != nil {
		return err
	}
	f.addWarnings(n, settings)
	if len(settings.Unused) > 0 {
		f.Add("unused keys", "%s, which the program replaces", strings.Join(settings.Unused, ", "))
	}
	return nil
}
