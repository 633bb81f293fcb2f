package refound

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func (p *plan) findSelf() (err error) {
	if p.key, err = p.publicKey(); err != nil {
		return err
	}
	i := indexOfKey(p.Genesis.Members, p.key)
	if i < 0 {
		return fmt.Errorf("this replica's key is not among the new members. If it takes the place of member ID, all organizations must pass "+
			"--replace ID=%s@ADDRESS. Otherwise add it to the running new cluster with 'twothirds member add'", crypto.FormatPublic(p.key))
	}
	p.Self = p.Genesis.Members[i].ID
	return p.files.CheckLog(p.key, p.Genesis.Members)
}

func (p *plan) publicKey() (message.PublicKey, error) {
	switch s := &p.Settings; {
	case s.Key != "":
		key, err := setup.LoadKey(string(s.Key), "restore it, or create one with 'twothirds key' and have all organizations pass it with --replace")
		if err != nil {
			return message.PublicKey{}, err
		}
		return key.Public(), nil
	case s.PublicKey != "":
		return crypto.ReadPublic(s.PublicKey)
	}
	key, known := keyOf(p.history, message.ReplicaID(p.Settings.Self))
	if !known || !p.about.Has("self") {
		return key, fmt.Errorf("%s names no key; set key, or public_key if a program passes a signer", p.nodeFile)
	}
	return key, nil
}

// editSettings prepares a node.toml without the settings that refer to the old cluster's blocks, upgrades or members.
func (p *plan) editSettings() error {
	stale := p.staleKeys()
	if len(stale) == 0 || p.prepared { // the operator has then set them for the new cluster
		return nil
	}
	raw, err := os.ReadFile(p.nodeFile)
	if err != nil {
		return err
	}
	text, err := configfile.Text(p.nodeFile, raw)
	if err != nil {
		return err
	}
	p.nodeText = commentOut(text, stale)
	if slices.Contains(stale, "self") && p.Settings.Key == "" && p.Settings.PublicKey == "" {
		p.nodeText = fmt.Sprintf("public_key = %q\n%s", crypto.FormatPublic(p.key), commentOut(p.nodeText, []string{"public_key"}))
	}
	p.warn("these settings in %s were meant for the old cluster, and are now comments: %s", p.nodeFile, strings.Join(stale, ", "))
	if p.Settings.Again > p.backup.Again {
		p.warn("the backup precedes the fix for which again was %d; if the first start reports a different state, set again = 1 on every replica", p.Settings.Again)
	}
	return nil
}

func (p *plan) staleKeys() []string {
	keys := []string{"again", "accept_snapshot", "accept_results", "trust_snapshot", "upgrade_without_others"}
	if message.ReplicaID(p.Settings.Self) != p.Self {
		keys = append(keys, "self")
	}
	_, members, _ := p.Genesis.Cluster() // chooseGenesis has validated it
	replaced := slices.ContainsFunc(p.Replace, func(m message.Member) bool { return slices.Contains(p.Settings.Avoid, m.ID) })
	if replaced || node.CheckAvoid(members, p.Settings.Avoid) != nil {
		keys = append(keys, "avoid")
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !p.about.Has(key) })
}

// commentOut turns some keys of a valid file without tables into comments. A value may span lines, so a statement ends
// at the first line with which it can be parsed.
func commentOut(text string, keys []string) string {
	var out strings.Builder
	var statement []string
	for line := range strings.Lines(text) {
		statement = append(statement, line)
		var values map[string]any
		if err := toml.Unmarshal([]byte(strings.Join(statement, "")), &values); err != nil {
			continue
		}
		prefix := ""
		for key := range values {
			if slices.Contains(keys, strings.ToLower(key)) {
				prefix = "# Before the restore: "
			}
		}
		out.WriteString(prefix + strings.Join(statement, prefix))
		statement = nil
	}
	return out.String() + strings.Join(statement, "")
}
