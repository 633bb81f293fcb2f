package setup

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// readKey finds out whose replica this is: from the key file, or else from public_key, or else from self.
func (n *Node) readKey() (err error) {
	switch settings := &n.Settings; {
	case settings.Key != "" && settings.PublicKey != "":
		return &configfile.Error{File: n.File, What: "key and public_key are both set; keep key for a key file, or public_key for a signer"}
	case settings.Key != "":
		n.Key, err = LoadKey(string(settings.Key), "restore the file, because a replica can run only with the key that the list of members has for it; "+
			"if it is lost, "+n.replaceAdvice())
		if err == nil {
			n.Public, n.signer = n.Key.Public(), n.Key
		}
		return err
	case settings.PublicKey != "":
		if n.Public, err = crypto.ReadPublic(settings.PublicKey); err != nil {
			return &configfile.Error{File: n.File, What: fmt.Sprintf("public_key: %v", err)}
		}
		return nil
	}
	for epoch := range n.Epochs.Epoch() + 1 {
		members := n.Epochs.Through(epoch).Members()
		if i := members.Index(message.ReplicaID(n.Settings.Self)); i >= 0 && n.explicitSelf {
			n.Public = members.At(i).Key
			return nil
		}
	}
	return &configfile.Error{File: n.File, What: "key is missing; set it to the replica's key file, or set public_key if a program passes a signer (see docs/keys.md)"}
}

// RequireKeyFile returns an error if the replica can be run only by a program that passes a signer.
func (n *Node) RequireKeyFile() error {
	if n.Key != nil {
		return nil
	}
	return &configfile.Error{File: n.File, What: "key is missing; set it to the replica's key file, " +
		"or run the replica from a program that passes a signer as pbft.Config.Key (see docs/keys.md)"}
}

// useSigner decides what signs for the next start: the key file, or the Key of the program's pbft.Config.
func (n *Node) useSigner(given crypto.Signer) error {
	switch {
	case given == nil:
		return n.RequireKeyFile()
	case n.Key != nil:
		return fmt.Errorf("%w: Key is set, and %s names a key file too; leave Key empty, or remove key from the file", pbft.ErrConfig, n.File)
	case given == (*crypto.ExternalSigner)(nil) || given == (*crypto.PrivateKey)(nil):
		return fmt.Errorf("%w: Key is a nil pointer; check the error of the function that returned it", pbft.ErrConfig)
	case given.Public() != n.Public:
		return fmt.Errorf("%w: Key has the public key %s, but the replica of %s has %s; pass that replica's signer",
			pbft.ErrConfig, crypto.FormatPublic(given.Public()), n.File, crypto.FormatPublic(n.Public))
	}
	n.signer = given
	return nil
}
