package abci

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/backfill"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// dialer connects to the replica's own cluster as a client, to submit changes of members (spec G3) and to fetch old
// heights. Its key is kept in a file, so that operators who restrict clients can allow it.
type dialer struct {
	files   *twothirds.Node
	keyFile string
	log     *slog.Logger
	last    *pbft.Replica // of the previous start, which may know of more changes of members than the files did
}

func (d *dialer) dial(epochs []message.EpochCert) (*client.Client, message.PublicKey, error) {
	key, err := d.key()
	if err != nil {
		return nil, message.PublicKey{}, err
	}
	c, err := twothirds.Dial(d.files.GenesisFile, client.Config{Epochs: epochs, Key: key, Logger: d.log})
	return c, key.Public(), err
}

func (d *dialer) forBackfill() (backfill.Client, message.PublicKey, error) {
	if d.last == nil {
		return d.dial(d.files.Epochs)
	}
	return d.dial(d.last.Epochs())
}

func (d *dialer) reconfigure(ctx context.Context, r *pbft.Replica, change *message.Change) error {
	c, key, err := d.dial(r.Epochs())
	if err != nil {
		return err
	}
	defer c.Close()
	if err = c.Reconfigure(ctx, change, false); errors.Is(err, client.ErrKeyNotAllowed) {
		return fmt.Errorf("%w (the key is %s)", err, crypto.FormatPublic(key))
	}
	return err
}

func (d *dialer) key() (*crypto.PrivateKey, error) {
	key, err := crypto.LoadKey(d.keyFile)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = crypto.Generate(rand.Reader); err != nil {
		return nil, err
	}
	return key, crypto.SaveKey(d.keyFile, key)
}
