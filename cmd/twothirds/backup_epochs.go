package main

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/server/refound"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// knownEpochs is what the operator knows about the changes of members, by which a backup is judged (spec K10).
type knownEpochs struct {
	file         string // --epochs
	required     bool   // --require-known-epoch
	trustRetired bool   // --trust-retired-keys

	history *message.Epochs
	missing string // the path of the epochs.toml, if there is none
}

func (k *knownEpochs) declare(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.file, "epochs", "", "path of an epochs.toml, if the one beside the genesis is missing or older")
	cmd.Flags().BoolVar(&k.required, "require-known-epoch", false, "fail if there is no epochs.toml")
	cmd.Flags().BoolVar(&k.trustRetired, "trust-retired-keys", false, "accept a backup that the keys of an earlier epoch than the known one could have forged")
	cmd.MarkFlagsMutuallyExclusive("require-known-epoch", "trust-retired-keys")
}

// read reads the epochs.toml beside a genesis file, and the one that the flag names.
func (k *knownEpochs) read(genesisFile string, g *message.Genesis) (err error) {
	if k.history, err = genesis.ReadEpochs(genesisFile, g); err != nil {
		return err
	}
	beside := genesis.EpochsFile(genesisFile, g)
	if k.file != "" {
		named, err := genesis.ReadEpochsFile(k.file, g)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("--epochs: %s does not exist; pass the epochs.toml that 'twothirds member list --save' writes", k.file)
		}
		if err != nil {
			return fmt.Errorf("--epochs: %w", err)
		}
		if k.history, err = k.history.Extend(crypto.Ed25519{}, named.Certs()...); err != nil {
			return fmt.Errorf("%s contradicts %s: %w; keep the one whose members you know to be right", k.file, beside, err)
		}
	} else if !genesis.Exists(beside) {
		k.missing = beside
	}
	if k.required && k.missing != "" {
		return fmt.Errorf("--require-known-epoch needs %s or --epochs; 'twothirds member list --save' writes that file", k.missing)
	}
	return nil
}

// learn adds the epochs that the old cluster's logs prove, which may be ahead of its epochs.toml.
func (k *knownEpochs) learn(past *refound.Past) error {
	history, err := k.history.Extend(crypto.Ed25519{}, past.Epochs...)
	if err != nil {
		return err
	}
	k.history = history
	if past.Logs > 0 {
		k.missing = ""
	}
	return nil
}

// judge refuses a backup that contradicts the known epochs, or that keys of a past epoch could have forged.
func (k *knownEpochs) judge(s *backup.Summary, status *statusLine) error {
	a, err := s.Authority(k.history)
	if err != nil {
		return err
	}
	if k.missing != "" {
		status.warn("there is no %s, so the founders' keys are trusted; if the members have ever changed, pass a current one with --epochs", k.missing)
	}
	if !a.Outdated() {
		return nil
	}
	text := fmt.Sprintf("the backup rests on the keys of epoch %d, although epoch %d has begun, and more than f of those keys could have forged it", a.Trusted, a.Newest)
	if !k.trustRetired {
		return fmt.Errorf("%s; save a new one from the running cluster, or pass --trust-retired-keys if you trust the source of this one, "+
			"for example because it has the checksum that 'backup save' printed", text)
	}
	status.warn("%s", text)
	return nil
}
