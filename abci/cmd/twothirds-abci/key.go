package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/abci/internal/home"
	"github.com/twothirds-bft/twothirds/crypto"
)

type keyFlags struct {
	out string
	hex bool
}

func keyCommand() *cobra.Command {
	var k keyFlags
	cmd := &cobra.Command{
		Use:   "key FILE|HEX",
		Short: "Print a replica's public key, or convert a validator's key",
		Long: `Print a replica's public key in base64, as genesis.json and validator updates need it.

The argument is the replica's key.pem, CometBFT's priv_validator_key.json, or a public key in hex, as genesis.toml
and 'twothirds member list' show it. With --out, the command also saves the private key for a replica.`,
		Example: `  twothirds-abci key net/replica4/key.pem
  twothirds-abci key config/priv_validator_key.json --out key.pem --hex`,
		Args: cobra.ExactArgs(1),
		RunE: k.run,
	}
	cmd.Flags().StringVar(&k.out, "out", "", "new `file` for the private key, in the format of key.pem")
	cmd.Flags().BoolVar(&k.hex, "hex", false, "print the public key in hex, as genesis.toml needs it")
	return cmd
}

func (k *keyFlags) run(cmd *cobra.Command, args []string) error {
	public, err := k.convert(args[0])
	if err != nil {
		return usage(err)
	}
	text := base64.StdEncoding.EncodeToString(public[:])
	if k.hex {
		text = crypto.FormatPublic(public)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
	return failed(err)
}

// convert returns the public key of the argument, and saves its private key if --out is set.
func (k *keyFlags) convert(arg string) (crypto.PublicKey, error) {
	public, err := crypto.ParsePublic(strings.ToLower(arg))
	switch {
	case err == nil && k.out != "":
		return public, errors.New("--out needs a private key; name a priv_validator_key.json")
	case err == nil:
		return public, nil
	}
	key, err := readPrivateKey(arg)
	if err != nil {
		return public, err
	}
	if k.out != "" {
		err = crypto.SaveKey(k.out, key)
	}
	return key.Public(), err
}

func readPrivateKey(file string) (*crypto.PrivateKey, error) {
	key, err := crypto.LoadKey(file)
	switch {
	case err == nil:
		return key, nil
	case strings.EqualFold(filepath.Ext(file), ".json"):
		return home.ReadKey(file)
	}
	return nil, fmt.Errorf("%w; name a key.pem or a priv_validator_key.json, or give a public key as 64 hex digits", err)
}
