package main

import (
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft"
)

func nodeCommand() *cobra.Command {
	program := cli.Program{Of: "the key-value store", Builtin: true, Hooks: []cli.Hook{inject.Hook}, Open: func(string) (pbft.Config, error) {
		store, err := kv.New(kv.Config{})
		return pbft.Config{Application: store, Scratch: func() (pbft.Application, error) { return kv.New(kv.Config{}) }}, err
	}}
	return program.NodeCommand()
}
