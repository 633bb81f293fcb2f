package twothirds

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Testnet describes a new cluster, for a program that creates its files as `twothirds testnet` does. Only Addresses is
// required. A cluster needs four members to tolerate a fault. For development it may have a single one.
type Testnet struct {
	Addresses []string // the HOST:PORT of each replica
	Admin     []string // the admin address of each replica, or none
	// Spares is how many of the last replicas are not members until they are added. A spare listens at the address with
	// which it is added, so pass its entry of Addresses then.
	Spares int

	Keys   []*crypto.PrivateKey // existing keys for the first replicas; the others get new ones
	Powers []uint64             // the voting powers of the first members; the others have power 1

	Interval  message.Seq // blocks between checkpoints; the default is 128
	OpBytes   int         // the largest operation; the default is 64 KiB
	KeepBytes int64       // the log that compaction retains; the default is 1 GiB, and -1 turns compaction off

	InitialData string // for the application; see message.Genesis
}

// Write creates dir, which must not exist, with a genesis.toml and the directories replica0, replica1 and so on. Each
// of those has a node.toml and a key. Members get a new log. If Write fails, it leaves nothing behind.
//
// If an address is beyond loopback, the replicas admit only the clients in client_keys of their node.toml. Write lists one
// new key there and in backup_keys, and saves it as operator.pem in dir.
func (t Testnet) Write(dir string) error {
	if t.Spares < 0 || t.Spares >= len(t.Addresses) || len(t.Admin) > 0 && len(t.Admin) != len(t.Addresses) {
		return fmt.Errorf("%w: a testnet needs at least one address that is not a spare's, and an admin address for each replica or for none", pbft.ErrConfig)
	}
	if len(t.Keys) > len(t.Addresses) || slices.Contains(t.Keys, nil) || len(t.Powers) > len(t.Addresses)-t.Spares {
		return fmt.Errorf("%w: a testnet takes at most one key for each replica and one power for each member, and no key may be nil", pbft.ErrConfig)
	}
	if err := message.CheckInitialData(t.InitialData); err != nil {
		return fmt.Errorf("%w: %w", pbft.ErrConfig, err)
	}
	cluster := setup.Testnet{
		Dir: dir, Spares: t.Spares, Keys: t.Keys, Powers: t.Powers, Interval: uint64(cmp.Or(t.Interval, 128)), Level: message.FoundingLevel,
		OpBytes: t.OpBytes, Keep: t.KeepBytes, InitialData: t.InitialData,
	}
	for i, address := range t.Addresses {
		if _, err := setup.MemberAddress(address); err != nil {
			return fmt.Errorf("%w: replica %d: %w", pbft.ErrConfig, i, err)
		}
		cluster.Listen = append(cluster.Listen, configfile.Address(address))
		if len(t.Admin) > 0 {
			cluster.Admin = append(cluster.Admin, configfile.Address(t.Admin[i]))
		}
	}
	if err := durable.MkdirAll(filepath.Dir(filepath.Clean(dir)), 0o755); err != nil {
		return err
	}
	if err := durable.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("%w; name a directory that does not exist yet", err)
	}
	err := cluster.Write()
	for i := 0; i < len(t.Addresses) && err == nil; i++ { // this checks the addresses and the other settings
		_, err = ReadNode(filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml"))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return nil
}
