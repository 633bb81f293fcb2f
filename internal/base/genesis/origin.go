package genesis

import (
	"encoding/hex"
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Origin is the table that names the backup on which a cluster was founded. See message.Origin.
type Origin struct {
	Cluster  string    `toml:"cluster"`
	Block    uint64    `toml:"block"`
	Backup   string    `toml:"backup"`
	Nonce    string    `toml:"nonce"`
	Founders []Founder `toml:"founder"`
}

// Founder is a member of the first cluster in the ancestry of a restored one.
type Founder struct {
	ID    uint32 `toml:"id"`
	Key   string `toml:"key"`
	Power uint64 `toml:"power"`
}

// parse returns nil if the file has no origin, and records the errors in about.
func (o *Origin) parse(about *configfile.TOML) *message.Origin {
	if o == nil {
		return nil
	}
	digest := func(key, text string) (d message.Digest) {
		b, err := hex.DecodeString(text)
		copy(d[:], b)
		if err != nil || len(b) != len(d) {
			about.Wrong("origin."+key, "origin: %s must be 64 hexadecimal digits, as 'twothirds backup restore' wrote them", key)
		}
		return d
	}
	out := &message.Origin{Cluster: digest("cluster", o.Cluster), Block: message.Seq(o.Block), Backup: digest("backup", o.Backup), Nonce: digest("nonce", o.Nonce)}
	for i, f := range o.Founders {
		key, err := crypto.ReadPublic(f.Key)
		if err != nil {
			about.Wrong(fmt.Sprintf("origin.founder[%d].key", i), "origin: founder %d: key: %v", f.ID, err)
		}
		out.Founders = append(out.Founders, message.Member{ID: message.ReplicaID(f.ID), Key: key, Power: f.Power})
	}
	return out
}

// OriginOf returns the table for an origin.
func OriginOf(o *message.Origin) *Origin {
	text := hex.EncodeToString
	table := &Origin{Cluster: text(o.Cluster[:]), Block: uint64(o.Block), Backup: text(o.Backup[:]), Nonce: text(o.Nonce[:])}
	for _, m := range o.Founders {
		table.Founders = append(table.Founders, Founder{ID: uint32(m.ID), Key: crypto.FormatPublic(m.Key), Power: m.Power})
	}
	return table
}
