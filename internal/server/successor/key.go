package successor

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var noKey message.PublicKey

// currentKey returns the key that node.toml names, or noKey if it is lost.
func (d *Directory) currentKey() (message.PublicKey, error) {
	if d.Settings.PublicKey != "" {
		return crypto.ReadPublic(d.Settings.PublicKey)
	}
	return keyIn(string(d.Settings.Key))
}

// keyIn returns noKey if the file is missing or damaged.
func keyIn(path string) (message.PublicKey, error) {
	key, err := crypto.LoadKey(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, crypto.ErrKeyFile):
		return noKey, nil
	case err != nil:
		return noKey, err
	}
	return key.Public(), nil
}

// usable reports whether a key may begin with an empty log: it has never had a vote, and has not been removed.
func (d *Directory) usable(key message.PublicKey) bool {
	history := d.Cluster.Epochs
	id, listed := d.Cluster.Find(key)
	if !listed {
		return true
	}
	for epoch := range history.Epoch() + 1 {
		if history.Through(epoch).Members().Votes(id) {
			return false
		}
	}
	return history.Members().Index(id) >= 0
}

// chooseKey sets the successor's key. It keeps a new key that the operator has put in place.
func (d *Directory) chooseKey(current message.PublicKey) (err error) {
	other := current != noKey && current != d.Old.Key
	switch given := d.options.PublicKey; {
	case other && !d.usable(current):
		id, _ := d.Cluster.Find(current)
		return fmt.Errorf("the key belongs to replica %d, not to replica %d; check --id, and key and log in %s", id, d.Old.ID, d.file)
	case given != noKey && d.Settings.Key != "":
		return fmt.Errorf("--public-key is for an external signer, but %s names a key file", d.file)
	case given != noKey:
		d.Key = given
	case other:
		d.Key = current
	case d.Settings.Key == "":
		return errors.New("this replica has an external signer; create a new key there, and pass it with --public-key")
	default:
		err = d.drawKey()
	}
	if err == nil && (d.Key == d.Old.Key || !d.usable(d.Key)) {
		return fmt.Errorf("a member has used the key %s; the successor needs a new one", crypto.FormatPublic(d.Key))
	}
	return err
}

// drawKey generates a key, unless an interrupted run has saved one.
func (d *Directory) drawKey() (err error) {
	d.Key, err = keyIn(d.nextKeyFile())
	if d.Key != noKey || err != nil {
		return err
	}
	d.drawn, err = crypto.Generate(rand.Reader)
	if err == nil {
		d.Key = d.drawn.Public()
	}
	return err
}

// swapKey sets the old key file aside, and gives the new one its name.
func (d *Directory) swapKey(files *aside.Files) error {
	path := string(d.Settings.Key)
	current, err := d.currentKey()
	if path == "" || current == d.Key || err != nil {
		return err
	}
	if aside.Exists(path) {
		if err := files.Rename(path, d.retired(path)); err != nil {
			return err
		}
	}
	return files.Rename(d.nextKeyFile(), path)
}
